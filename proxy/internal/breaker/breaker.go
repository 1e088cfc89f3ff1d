// Package breaker has a circuit breaker for the lookups on one server.
//
// A Breaker is open after a failure. Lookups then use a fallback copy instead of waiting for the server, and start a trial now and then.
// A trial that succeeds closes the Breaker. There are no trials without lookups, so an idle relay does not load a server that is in trouble.
package breaker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// trialInterval is the least time between the starts of two trials.
	trialInterval = time.Second

	// trialWait is how long after the start of a trial lookups wait for its result. So they reach a server that is back, or that has
	// failed for only one key.
	trialWait = 250 * time.Millisecond

	// firstTrialLimit is how long a trial may hang. Each one that is abandoned may block a process of the stock proxymap(8) until the
	// server is back, and master(8) limits their number. So the limit doubles each time.
	firstTrialLimit = time.Minute
	maxTrialLimit   = time.Hour
)

// A Trial reports whether a server works. It must return when ctx ends.
type Trial func(ctx context.Context) bool

// A Runner calls a function in a goroutine whose owner waits for it.
type Runner func(work func(ctx context.Context))

// A Breaker is closed in its zero value. It is safe for concurrent use.
type Breaker struct {
	openedAt atomic.Pointer[time.Time] // nil while the Breaker is closed

	mu          sync.Mutex    // guards the fields below
	trialDoneCh chan struct{} // closed at the end of the running trial; nil if there is none
	lastTrial   time.Time     // when the last trial has started
	trialLimit  time.Duration
}

// Open records a failure.
func (b *Breaker) Open() {
	b.openedAt.CompareAndSwap(nil, new(time.Now()))
}

// OpenSince returns when the Breaker has opened, or the zero time if it is closed.
func (b *Breaker) OpenSince() time.Time {
	if openedAt := b.openedAt.Load(); openedAt != nil {
		return *openedAt
	}
	return time.Time{}
}

// IsOpen reports whether the server is known to fail.
func (b *Breaker) IsOpen() bool {
	return b.openedAt.Load() != nil
}

// Retry starts a trial if one is due, and waits briefly for the result of the running one. It reports whether the Breaker is closed.
func (b *Breaker) Retry(run Runner, trial Trial) bool {
	if limit, isDue := b.beginTrial(); isDue {
		run(func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			succeeded := trial(ctx)
			b.endTrial(succeeded, ctx.Err() == context.DeadlineExceeded)
		})
	}
	b.awaitTrial()
	return !b.IsOpen()
}

func (b *Breaker) beginTrial() (limit time.Duration, isDue bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.trialDoneCh != nil || time.Since(b.lastTrial) < trialInterval {
		return 0, false
	}
	b.trialDoneCh = make(chan struct{})
	b.lastTrial = time.Now()
	b.trialLimit = max(b.trialLimit, firstTrialLimit)
	return b.trialLimit, true
}

// awaitTrial waits until the running trial, if there is one, has ended or is trialWait old.
func (b *Breaker) awaitTrial() {
	b.mu.Lock()
	doneCh := b.trialDoneCh
	remaining := trialWait - time.Since(b.lastTrial)
	b.mu.Unlock()
	if doneCh == nil {
		return
	}
	select {
	case <-doneCh:
	case <-time.After(remaining):
	}
}

func (b *Breaker) endTrial(succeeded, hasTimedOut bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer close(b.trialDoneCh)
	b.trialDoneCh = nil
	switch {
	case succeeded:
		b.openedAt.Store(nil)
		b.lastTrial = time.Time{} // The next failure may concern only one key, so its first trial must not be delayed.
		b.trialLimit = 0
	case hasTimedOut:
		b.trialLimit = min(2*b.trialLimit, maxTrialLimit)
	}
}
