package proxy

// This file decides when lookups in an SQL or LDAP table switch from its server to its fallback copy, and when they switch back.
//
// There are two circuit breakers. While either is open, the copy answers, and health checks (healthcheck.go) test for a recovery.
//
//   - failure covers one table. It opens when a lookup fails at once, and closes when a check passes.
//   - hang covers all tables of a server. It opens when a lookup fails slowly, or when a check fails during a slow lookup. It closes when
//     a check no longer hangs. If the server then refuses connections, the first breaker takes over.
//
// The second one is shared so that a message waits for a hung server once, and not for each table. A lookup that is merely slow gets as
// much time as Postfix would give it, as long as the server passes its checks.

import (
	"context"
	"time"
)

// A server has patientCheckTimeout to pass a check, or quickCheckTimeout if the syncs of the copy are failing too.
const (
	patientCheckTimeout = 8 * time.Second
	quickCheckTimeout   = time.Second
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

// askStockUnlessHung forwards the current request, but fails if the table's server is found to hang.
func (c *conn) askStockUnlessHung(t copiedTable, raw []byte) ([]byte, error) {
	ctx, stop := cancelSlowLookupIf(c.forwarding, func(ctx context.Context) bool {
		return c.checkForHang(ctx, t)
	})
	defer stop()
	return c.askStockAroundHangs(ctx, t.server, raw)
}

// checkForHang reports whether the copy should answer a slow lookup. It runs beside the connection's goroutine, and so only reads c.
func (c *conn) checkForHang(ctx context.Context, t copiedTable) (hangs bool) {
	check, isCopyUsable := c.newHealthCheck(t)
	if !isCopyUsable {
		return false
	}
	if !t.server.hang.IsOpen() {
		t.server.checkIfDue(ctx, check, c.checkTimeout(t))
	}
	return t.server.hang.IsOpen()
}

// checkTimeout returns the time that the server of a table has to pass a health check.
func (c *conn) checkTimeout(t copiedTable) time.Duration {
	if auditor, isAudited := c.s.cfg.Fallbacks.(FallbackAuditor); isAudited && auditor.IsServerSuspect(t.copy) {
		return quickCheckTimeout
	}
	return patientCheckTimeout
}
