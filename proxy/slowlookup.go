package proxy

// This file keeps one hung SQL or LDAP server from stopping the lookups in all other tables.
//
// A process of the stock service, Postfix's own proxymap(8), has one thread and several clients. While it waits for a hung server, it
// answers none of them, so a lookup in unix:passwd.byname can be stuck behind a query. A new connection always reaches a process that is
// free. So a lookup that is slow while an unrelated server hangs is repeated on a new connection.

import (
	"context"
	"time"

	"postraft/dict/wait"
)

const (
	// slowLookup is the time after which a lookup is suspected of hanging.
	slowLookup = time.Second

	// hangPollInterval is how often a slow lookup tests whether another one has found a server to hang.
	hangPollInterval = 100 * time.Millisecond
)

// askStockAroundHangs is askStock, but repeats a request once if it may be stuck behind a query to another server than own. own is nil for
// a table without a fallback copy.
func (c *conn) askStockAroundHangs(parent context.Context, own *serverHealth, raw []byte) ([]byte, error) {
	if c.req.op != opLookup && c.req.op != opOpen {
		return c.askStock(parent, raw) // Other requests are not safe to repeat.
	}
	ctx, stop := cancelLookupIf(parent, slowLookup, func(context.Context) bool {
		return c.s.health.isAnyHungExcept(own)
	})
	defer stop()
	out, err := c.askStock(ctx, raw)
	isStuck := err != nil && ctx.Err() != nil && parent.Err() == nil
	if !isStuck {
		return out, err
	}

	limited, cancel := context.WithTimeout(parent, c.svc.timeout())
	defer cancel()
	return forwardOnNewConn(limited, c.svc.Passthrough, c.out, raw)
}

// forwardOnNewConn is stock.Forward without the pooled connections, if stock has any.
func forwardOnNewConn(ctx context.Context, stock Passthrough, dst, request []byte) ([]byte, error) {
	pool, isPool := stock.(*Stock)
	if !isPool {
		return stock.Forward(ctx, dst, request)
	}
	unpooled := &Stock{Dial: pool.Dial, Announce: pool.Announce}
	defer unpooled.Close()
	return unpooled.Forward(ctx, dst, request)
}

// cancelLookupIf returns the context for a lookup. After a delay, a goroutine starts to poll isHopeless, and cancels the context
// when that returns true. The caller must call stop, which waits for the goroutine.
func cancelLookupIf(parent context.Context, delay time.Duration, isHopeless func(context.Context) bool) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(parent)
	doneCh := make(chan struct{})
	poller := time.AfterFunc(delay, func() {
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
