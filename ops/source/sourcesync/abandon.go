package sourcesync

import (
	"context"
	"slices"
	"sync"
	"time"

	"postraft/ops/api"
)

// Reading a source cannot always be interrupted: a command may run as another user, and a command or a
// file read may hang in the kernel. Waiting for such a read would block the node's next leadership and the
// agent's shutdown. It is therefore abandoned, and its result is dropped.

const (
	// cancelGrace is how long a canceled read may take to return before it is abandoned.
	cancelGrace = 250 * time.Millisecond

	// maxAbandonedReads is the number of abandoned reads of one table at which no new read starts.
	maxAbandonedReads = 3
)

// A readTracker keeps count of the abandoned reads that are still running. The zero value is ready to use,
// and it is safe for concurrent use.
type readTracker struct {
	mu        sync.Mutex                   // guards abandoned
	abandoned map[string][]<-chan struct{} // by table; a channel is closed when its read returns
}

// abandon records a read of a table that closes doneCh when it eventually returns.
func (t *readTracker) abandon(table string, doneCh <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.abandoned == nil {
		t.abandoned = map[string][]<-chan struct{}{}
	}
	t.abandoned[table] = append(t.abandoned[table], doneCh)
}

// countRunning returns the number of abandoned reads of a table that have not returned yet.
func (t *readTracker) countRunning(table string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.abandoned[table]) > 0 {
		t.abandoned[table] = slices.DeleteFunc(t.abandoned[table], isClosed)
	}
	return len(t.abandoned[table])
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

// runAbandonable calls read and returns its result. If ctx ends first, it returns the cause within
// cancelGrace, even if read is still running.
func runAbandonable[T any](ctx context.Context, tracker *readTracker, table string, read func() (*T, error)) (*T, error) {
	if running := tracker.countRunning(table); running >= maxAbandonedReads {
		return nil, api.Errorf(api.Config, "%d earlier reads cannot be stopped", running).
			Advise("kill their processes, or fix the file system that they are waiting for")
	}

	// result and err may be read only after doneCh is closed.
	var result *T
	var err error
	doneCh := make(chan struct{})
	go func() {
		defer close(doneCh)
		result, err = read()
	}()

	select {
	case <-doneCh:
		return result, err
	case <-ctx.Done():
	}
	select {
	case <-doneCh:
	case <-time.After(cancelGrace):
		tracker.abandon(table, doneCh)
	}
	return nil, context.Cause(ctx)
}
