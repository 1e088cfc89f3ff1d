package cluster

import "context"

// A lock is a mutex for work that waits for the network. Unlike sync.Mutex, it lets a waiter give up, and does not stop the
// simulated clock of testing/synctest.
type lock chan struct{}

func newLock() lock {
	return make(lock, 1)
}

// acquire waits for the lock, and fails if ctx ends first.
func (l lock) acquire(ctx context.Context) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l lock) release() {
	<-l
}
