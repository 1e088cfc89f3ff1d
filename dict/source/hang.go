package source

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A host may accept a login and then never answer, for example while a table is locked. A reading gives up on such a host if another one
// is left to try. The last host has no limit of its own, so a query that is slow everywhere still completes.

const (
	// minPatience is how long a host may send nothing. It grows to patienceFactor times the duration of the last complete reading.
	minPatience    = 10 * time.Second
	patienceFactor = 3

	// hungPause is how long a host that has hung is avoided, although it may accept logins.
	hungPause = time.Minute
)

var errHung = errors.New("the server has stopped answering")

// cancelWhenIdle returns a context that ends with errHung if the reading receives nothing for a whole period. The caller must call stop.
func (f *file) cancelWhenIdle(ctx context.Context, period time.Duration) (limited context.Context, stop func()) {
	limited, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			before := f.received.Load()
			select {
			case <-time.After(period):
			case <-limited.Done():
				return
			}
			if f.received.Load() == before {
				cancel(errHung)
			}
		}
	})
	return limited, func() {
		cancel(nil)
		watching.Wait()
	}
}
