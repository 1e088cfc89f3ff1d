package proxy

// This file decides whether a lookup in an SQL or LDAP table goes to its server, or to the raft table that can answer in its place.
//
// Package breaker keeps the state, and trial.go tests for a recovery. What remains here is to notice a hang. A lookup that is merely
// slow gets as much time as Postfix would give it, as long as the server answers a known key of the same table.

import (
	"context"
	"errors"
	"time"

	"postraft/proxy/internal/breaker"
)

const (
	// checkTimeout is the time that a server has to answer a known key. Failing syncs do not shorten it, because a slow server causes those too.
	checkTimeout = 8 * time.Second

	// checkValidity is how long a table that has passed that check needs no further one.
	checkValidity = 2 * time.Second
)

var (
	errServerFails = errors.New("the server of the table fails")
	errServerHangs = errors.New("the server of the table hangs")
)

// isHealthy reports whether lookups go to the server without precautions.
func (t serverTable) isHealthy() bool {
	return !t.standIn.IsEmptied && t.server.breaker.IsClosed(t.standIn.Table)
}

func (t serverTable) failingSince() time.Time {
	return t.server.breaker.OpenSince(t.standIn.Table)
}

// askServer is askStock for a serverTable. It fails if the raft table should answer.
func (c *conn) askServer(t serverTable, raw []byte) ([]byte, error) {
	if c.req.op == opOpen {
		// Opening a table contacts no server, and only the stock service knows the table's flags. But its processes may be blocked.
		if t.server.breaker.HasHang() {
			return nil, errServerHangs
		}
		return c.askUnlessHung(t, raw)
	}

	for {
		route, trial := t.server.breaker.Admit(t.standIn.Table)
		switch route {
		case breaker.ToFallback:
			return nil, errServerFails
		case breaker.AsTrial:
			return c.runTrial(t, trial, raw)
		}
		// An abandoned lookup is admitted again, because it may only have been stuck behind a query in another table.
		out, err := c.askUnlessHung(t, raw)
		if !errors.Is(err, errServerHangs) {
			return out, err
		}
	}
}

// askUnlessHung forwards the current request. It returns errServerHangs if the server is found to hang meanwhile.
func (c *conn) askUnlessHung(t serverTable, raw []byte) ([]byte, error) {
	ctx, stop := c.cancelIfHung(t)
	defer stop()

	if isSent := c.pending.upstream != nil; !isSent {
		select {
		case t.server.slots <- struct{}{}:
			defer func() { <-t.server.slots }()
		case <-ctx.Done():
			return nil, errServerHangs
		}
		if t.server.breaker.HasHang() {
			return nil, errServerHangs // The slot is free only because another lookup was abandoned.
		}
	}
	out, err := c.askAndRecord(ctx, t, raw)
	if err != nil && ctx.Err() != nil && !c.isInterrupted(err) {
		return nil, errServerHangs
	}
	return out, err
}

// cancelIfHung returns the context for a lookup, which ends when the server is found to hang. The caller must call stop.
func (c *conn) cancelIfHung(t serverTable) (ctx context.Context, stop func()) {
	return cancelLookupIf(c.forwarding, slowLookup, func(ctx context.Context) bool {
		if !t.server.breaker.HasHang() {
			c.checkForHang(ctx, t)
		}
		return t.server.breaker.HasHang()
	})
}

// askAndRecord forwards the current request, and passes the outcome of a lookup to the breaker.
func (c *conn) askAndRecord(ctx context.Context, t serverTable, raw []byte) ([]byte, error) {
	start := time.Now()
	out, err := c.askStockAroundHangs(ctx, t.server, raw)
	if c.req.op != opLookup || ctx.Err() != nil || c.isInterrupted(err) {
		return out, err
	}
	result := statusRetry
	if err == nil {
		result = parseStockReply(out[len(c.out):]).status
	}
	t.server.breaker.Record(t.standIn.Table, outcomeOf(result, time.Since(start)))
	return out, err
}

// checkForHang looks up a known key during a slow lookup, and records a hang unless the server answers it in time. One check serves all
// lookups that are waiting for the table. checkForHang runs beside the connection's goroutine, and so only reads c.
func (c *conn) checkForHang(ctx context.Context, t serverTable) {
	if !t.health.checkMu.TryLock() {
		return
	}
	defer t.health.checkMu.Unlock()
	if time.Since(t.health.passedAt) < checkValidity {
		return
	}

	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	request := c.encodeKnownLookup(t)
	if request == nil {
		<-limited.Done() // The slow lookup itself gets the time of the check.
	} else if testKnownLookup(limited, c.svc.Passthrough, request) == breaker.Works {
		t.health.passedAt = time.Now()
		return
	}
	if ctx.Err() == nil { // A check that its caller has abandoned proves nothing.
		t.server.breaker.Record(t.standIn.Table, breaker.Hung)
	}
}
