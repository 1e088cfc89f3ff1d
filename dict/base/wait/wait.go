// Package wait has a lock and a sleep that end early when a context ends, and a signal that wakes a waiting goroutine.
package wait

import (
	"context"
	"time"
)

// Sleep waits for the duration. It returns false if ctx has ended first.
func Sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-ctx.Done():
		return false
	}
}

// Wake signals the goroutine that waits on a channel with a buffer of one. It never blocks, because a pending signal says the same.
func Wake(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// A Lock is a mutex for work that waits for the network. Unlike sync.Mutex, it lets a waiter give up, and does not stop the
// simulated clock of testing/synctest. The zero value is not usable: call NewLock.
type Lock chan struct{}

// NewLock returns a Lock that nobody holds.
func NewLock() Lock {
	return make(Lock, 1)
}

// Acquire waits for the lock. If ctx ends first, it returns the cause, and the caller must not call Release.
func (l Lock) Acquire(ctx context.Context) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Release frees the lock, which the caller must hold.
func (l Lock) Release() {
	<-l
}
