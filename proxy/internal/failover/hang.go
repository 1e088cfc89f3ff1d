package failover

// This file tells an SQL or LDAP server that hangs from one that is merely slow.
//
// When a lookup has taken a second, a second lookup asks the same table for a known key: one that the server has found before. If the
// server answers that in time, the slow lookup keeps waiting, for as long as Postfix would. Otherwise the server hangs, and all lookups that
// are waiting for it give up.

import (
	"context"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/proxy/internal/breaker"
	"postraft/proxy/internal/wire"
)

const (
	// slowLookup is the time after which a lookup is suspected of hanging.
	slowLookup = time.Second

	// hangPollInterval is how often a slow lookup tests whether another one has found a server to hang.
	hangPollInterval = 100 * time.Millisecond

	// checkTimeout is the time that a server has to answer a known key.
	checkTimeout = 8 * time.Second

	// checkValidity is how long a table that has passed that check needs no other one.
	checkValidity = 2 * time.Second
)

// A hangCheck lets the slow lookups in one table share one test of their server.
type hangCheck struct {
	mu       sync.Mutex // held during a test; guards passedAt
	passedAt time.Time
}

// cancelIfHung returns the context for a request, which ends when the server is found to hang. The caller must call stop, and must not
// change the request until then.
func (s *Session) cancelIfHung(parent context.Context, t serverTable, request *wire.Request) (ctx context.Context, stop func()) {
	return cancelSlowLookupIf(parent, func(ctx context.Context) bool {
		if !t.server.breaker.HasHang() {
			s.checkForHang(ctx, t, request)
		}
		return t.server.breaker.HasHang()
	})
}

// checkForHang looks up a known key, and records a hang unless the server answers in time. One check serves all lookups that are waiting
// for the table. It runs concurrently with the slow request, and so must not use the buffers of the session.
func (s *Session) checkForHang(ctx context.Context, t serverTable, slow *wire.Request) {
	check := &t.state.hangCheck
	if !check.mu.TryLock() {
		return
	}
	defer check.mu.Unlock()
	if time.Since(check.passedAt) < checkValidity {
		return
	}

	switch {
	case s.answersKnownKey(ctx, t, slow):
		check.passedAt = time.Now()
	case ctx.Err() != nil:
		// The slow lookup has ended meanwhile, so the unfinished check proves nothing.
	default:
		t.server.breaker.Record(t.config.RaftTable, breaker.Hung)
	}
}

// answersKnownKey reports whether the server answers a known key within checkTimeout. An empty table has no such key. The slow lookup
// itself then gets that much time, and ends ctx if it is answered.
func (s *Session) answersKnownKey(ctx context.Context, t serverTable, slow *wire.Request) bool {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	knownLookup := s.site.knownLookup(t, slow)
	if knownLookup == nil {
		<-ctx.Done()
		return false
	}
	return probeKnownKey(ctx, s.service.Stock, t, knownLookup) == breaker.Works
}

// cancelSlowLookupIf returns the context for a lookup. Once the lookup is slow, a goroutine polls isHopeless, and cancels the context when
// that returns true. The caller must call stop, which waits for the goroutine.
func cancelSlowLookupIf(parent context.Context, isHopeless func(context.Context) bool) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(parent)
	doneCh := make(chan struct{})
	poller := time.AfterFunc(slowLookup, func() {
		defer close(doneCh)
		for !isHopeless(ctx) {
			if !wait.Sleep(ctx, hangPollInterval) {
				return
			}
		}
		cancel()
	})
	return ctx, func() {
		cancel()
		if hasStarted := !poller.Stop(); hasStarted {
			<-doneCh
		}
	}
}
