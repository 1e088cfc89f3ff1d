package proxy

import (
	"context"
	"errors"
	"time"

	"postraft/dict"
)

// This file decides whether the SQL or LDAP server of a table with a fallback copy is usable. It does so only through the stock service,
// Postfix's own proxymap(8), so the front end can do the same without the agent.
//
// There are two circuit breakers. While either is open, the copy answers, and control lookups in the background test for a recovery.
//
//   - t.health.failure is for one table. It opens when the stock service answers RETRY quickly, as for a refused connection.
//   - t.server.hang is for all tables of a server, so that a message waits once and not for each of them. It opens when a lookup fails
//     slowly, or when a control lookup fails while a slow lookup is waiting.
//
// A lookup that is merely slow gets as much time as Postfix would give it, as long as the server answers control lookups.

const (
	// slowLookup is the time after which a lookup is watched, and controlInterval that between two control lookups.
	slowLookup      = time.Second
	controlInterval = 2 * time.Second

	// controlLimit is the time that a server has for a control lookup. suspectControlLimit applies if the copy's reader fails too.
	controlLimit        = 8 * time.Second
	suspectControlLimit = time.Second

	watchInterval = 100 * time.Millisecond
)

var errServerHangs = errors.New("the server does not answer")

// A freshForwarder is a Passthrough that can avoid its idle connections. A process of the stock service has one thread, so those may lead
// to the very process that is waiting for the server.
type freshForwarder interface {
	forwardAfresh(ctx context.Context, request []byte) ([]byte, error)
}

// A controlLookup is a request that shows whether a server answers. It may outlive the request of the client.
type controlLookup struct {
	stock   Passthrough
	request []byte
}

// newControlLookup returns a lookup of the copy's control key, encoded as the current client would send it. ok is false if the copy
// cannot answer, so that there is no point in giving up on the server.
func (c *conn) newControlLookup(t copiedTable) (control controlLookup, ok bool) {
	state, err := c.s.cfg.Fallbacks.State(t.copy.Table)
	if err != nil {
		return controlLookup{}, false
	}
	key := t.copy.State(state).ControlKey
	if key == "" || t.copy.IsDistrusted {
		return controlLookup{}, false
	}

	request := appendBytes(nil, "request", []byte("lookup"))
	request = appendBytes(request, "table", []byte(t.name))
	if c.req.postfix311 {
		request = appendUint(request, "instance_flags", uint32(c.req.instanceFlags))
	}
	// The client's flags select the table that the stock service has open. Fixed keeps it from skipping the lookup.
	request = appendUint(request, "flags", uint32(c.req.flags|c.req.instanceFlags|dict.Fixed))
	request = appendEnd(appendBytes(request, "key", []byte(key)))
	return controlLookup{stock: c.svc.Passthrough, request: request}, true
}

// succeeds reports whether the server answers before ctx ends.
func (l controlLookup) succeeds(ctx context.Context) bool {
	var reply []byte
	var err error
	if fresh, ok := l.stock.(freshForwarder); ok {
		reply, err = fresh.forwardAfresh(ctx, l.request)
	} else {
		reply, err = l.stock.Forward(ctx, nil, l.request)
	}
	return err == nil && parseStockReply(reply).isAnswer()
}

// endsQuickly reports whether the server has stopped hanging: it answers, or fails at once. In the second case, the breaker of each table
// takes over.
func (l controlLookup) endsQuickly(ctx context.Context) bool {
	start := time.Now()
	if l.succeeds(ctx) {
		return true
	}
	return ctx.Err() == nil && time.Since(start) < slowLookup
}

// isServerUsable reports whether the current request should go to the stock service.
func (c *conn) isServerUsable(t copiedTable) bool {
	if !t.isFailing() {
		return true
	}
	control, ok := c.newControlLookup(t)
	switch {
	case !ok:
		return true // The copy cannot answer, so even a failing server is the better choice.
	case t.server.hang.IsOpen() && !t.server.hang.Retry(c.runInBackground, control.endsQuickly):
		return false
	case c.req.op == opOpen:
		return true // Opening a table contacts no server, and its reply has the real flags.
	default:
		return !t.health.failure.IsOpen() || t.health.failure.Retry(c.runInBackground, control.succeeds)
	}
}

// isFailing reports whether one of the two breakers is open.
func (t copiedTable) isFailing() bool {
	return t.server.hang.IsOpen() || t.health.failure.IsOpen()
}

// noteFailure opens the breakers after a request has failed.
func (t copiedTable) noteFailure(took time.Duration) {
	if took >= slowLookup {
		t.server.hang.Open()
	} else {
		t.health.failure.Open()
	}
}

// forwardWatched sends the current request to the stock service, and gives up if the server hangs. After slowLookup, a second goroutine
// watches the server. That only reads c, and has ended when forwardWatched returns.
func (c *conn) forwardWatched(t copiedTable, raw []byte) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(c.forwarding)
	defer cancel(nil)
	watchedCh := make(chan struct{})
	timer := time.AfterFunc(slowLookup, func() {
		defer close(watchedCh)
		if c.awaitHang(ctx, t) {
			cancel(errServerHangs)
		}
	})

	out, err := c.askStock(ctx, raw)
	if !timer.Stop() {
		cancel(nil)
		<-watchedCh
	}
	return out, err
}

// awaitHang returns true when the server is found to hang, and false when ctx ends. It only reads c.
func (c *conn) awaitHang(ctx context.Context, t copiedTable) bool {
	control, ok := c.newControlLookup(t)
	if !ok {
		return false
	}
	for ctx.Err() == nil {
		if t.server.hang.IsOpen() {
			return true
		}
		// One control lookup serves all requests that are waiting.
		if t.server.beginControl() {
			limited, cancel := context.WithTimeout(ctx, c.controlTimeout(t))
			succeeded := control.succeeds(limited)
			cancel()
			t.server.endControl(succeeded)
			if !succeeded && ctx.Err() == nil {
				t.server.hang.Open()
				return true
			}
		}
		select {
		case <-time.After(watchInterval):
		case <-ctx.Done():
		}
	}
	return false
}

// controlTimeout returns the time that the server of a table has for a control lookup.
func (c *conn) controlTimeout(t copiedTable) time.Duration {
	if auditor, isAudited := c.s.cfg.Fallbacks.(FallbackAuditor); isAudited && auditor.IsServerSuspect(t.copy) {
		return suspectControlLimit
	}
	return controlLimit
}
