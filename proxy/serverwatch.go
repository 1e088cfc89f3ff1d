package proxy

// This file decides when lookups in an SQL or LDAP table switch from its server to its fallback copy, and when they switch back.
//
// There are two circuit breakers. While either is open, the copy answers, and health checks (healthcheck.go) test for a recovery.
//
//	breaker   covers                    opens when                                        closes when a check
//	failure   one table                 a lookup fails at once                            passes
//	hang      all tables of a server    a lookup fails slowly, or is slow and a check     passes, or fails at once
//	                                    fails meanwhile
//
// The second one is shared so that a message waits for a hung server once, and not for each table. A lookup that is merely slow gets as
// much time as Postfix would give it, as long as the server passes its checks.

import (
	"context"
	"time"
)

const (
	// slowLookup is the time after which a lookup counts as slow, and its server is checked.
	slowLookup = time.Second

	// A server has patientCheckTimeout to pass a check, or quickCheckTimeout if the syncs of the copy are failing too.
	patientCheckTimeout = 8 * time.Second
	quickCheckTimeout   = time.Second

	// hangPollInterval is how often a slow lookup looks at what the checks of other lookups have found.
	hangPollInterval = 100 * time.Millisecond
)

// isFailing reports whether one of the two breakers is open.
func (t copiedTable) isFailing() bool {
	return t.server.hang.IsOpen() || t.health.failure.IsOpen()
}

// noteFailure opens the breaker that suits the duration of a failed request.
func (t copiedTable) noteFailure(took time.Duration) {
	if took >= slowLookup {
		t.server.hang.Open()
	} else {
		t.health.failure.Open()
	}
}

// recheckServer reports whether the current request should go to a server that has been failing. If a health check is due, it starts one
// in the background, and waits a moment for the result.
func (c *conn) recheckServer(t copiedTable) (shouldForward bool) {
	check, isCopyUsable := c.newHealthCheck(t)
	if !isCopyUsable {
		return true // Even a failing server is the better choice.
	}
	if t.server.hang.IsOpen() {
		if hasRecovered := t.server.hang.Retry(c.runInBackground, check.doesNotHang); !hasRecovered {
			return false
		}
	}
	if c.req.op == opOpen {
		return true // Opening a table contacts no server, and only the stock service knows the table's flags.
	}
	if t.health.failure.IsOpen() {
		return t.health.failure.Retry(c.runInBackground, check.passes)
	}
	return true
}

// askStockUnlessHung is askStock, but fails if the server is found to hang. After slowLookup, a second goroutine watches the server. That
// only reads c, and has ended when this function returns.
func (c *conn) askStockUnlessHung(t copiedTable, raw []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(c.forwarding)
	defer cancel()
	watcherDoneCh := make(chan struct{})
	watcher := time.AfterFunc(slowLookup, func() {
		defer close(watcherDoneCh)
		if hangs := c.awaitHang(ctx, t); hangs {
			cancel()
		}
	})

	out, err := c.askStock(ctx, raw)
	if hasStarted := !watcher.Stop(); hasStarted {
		cancel()
		<-watcherDoneCh
	}
	return out, err
}

// awaitHang returns true when the server is found to hang. It returns false when ctx ends, or at once if the copy could not answer anyway.
func (c *conn) awaitHang(ctx context.Context, t copiedTable) (hangs bool) {
	check, isCopyUsable := c.newHealthCheck(t)
	if !isCopyUsable {
		return false
	}
	for !t.server.hang.IsOpen() {
		t.server.checkIfDue(ctx, check, c.checkTimeout(t))
		select {
		case <-time.After(hangPollInterval):
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// checkTimeout returns the time that the server of a table has to pass a health check.
func (c *conn) checkTimeout(t copiedTable) time.Duration {
	if auditor, isAudited := c.s.cfg.Fallbacks.(FallbackAuditor); isAudited && auditor.IsServerSuspect(t.copy) {
		return quickCheckTimeout
	}
	return patientCheckTimeout
}
