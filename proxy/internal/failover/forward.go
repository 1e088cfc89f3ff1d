package failover

// This file forwards a request to the stock service, Postfix's own proxymap(8), and keeps one hung SQL or LDAP server from stopping the
// lookups in all other tables.
//
// A process of the stock service has one thread and several clients. While it waits for a hung server, it answers none of them, so a lookup
// in unix:passwd.byname can be stuck behind an SQL query. A new connection always reaches a process that is free. So a lookup that is slow
// while an unrelated server hangs is repeated on a new connection.

import (
	"context"
	"errors"

	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/stock"
	"postraft/proxy/internal/wire"
	"postraft/proxy/master"
)

// forward runs a request that only the stock service can answer.
func (q *Query) forward(ctx context.Context, mode nonblock.Mode) (Result, error) {
	var reply wire.Reply
	var err error
	if mode == nonblock.NoWait {
		reply, err = q.pollStock(ctx)
	} else {
		reply, err = q.waitForStock(ctx)
	}
	switch {
	case errors.Is(err, nonblock.ErrWouldBlock):
		return Result{}, err
	case isInterrupted(ctx, err):
		return Result{}, ErrInterrupted
	case err != nil:
		return Result{Reply: wire.Reply{Status: wire.Retry}, Origin: FromNobody, Cause: err}, nil
	}
	if q.request.Op == wire.Lookup && reply.Status == wire.OK {
		q.session.NoteFound(q.request)
	}
	return Result{Reply: reply, Origin: FromStock}, nil
}

// pollStock returns the answer of the stock service if that has arrived, and otherwise nonblock.ErrWouldBlock. It leaves a reply that
// reports a failure for waitForStock, so that failures are handled in one place.
func (q *Query) pollStock(ctx context.Context) (wire.Reply, error) {
	list := q.call.Poll(ctx, q.request.Arrived)
	if list == nil {
		return wire.Reply{}, nonblock.ErrWouldBlock
	}
	reply := wire.ParseReply(list, q.request.Op)
	if !reply.Status.IsAnswer() {
		return wire.Reply{}, nonblock.ErrWouldBlock
	}
	return reply, nil
}

// waitForStock returns the reply of the stock service. It waits as long as a Postfix client would, because a database may be slow.
func (q *Query) waitForStock(ctx context.Context) (wire.Reply, error) {
	service := &q.session.service
	unlessStuck, stop := cancelSlowLookupIf(ctx, func(context.Context) bool {
		return isRepeatable(q.request.Op) && q.session.site.servers.isAnyHungExcept(q.table.server)
	})
	defer stop()
	firstAttempt, cancel := context.WithTimeout(unlessStuck, service.Timeout)
	defer cancel()
	list, err := q.call.Wait(firstAttempt)

	isStuck := err != nil && unlessStuck.Err() != nil && ctx.Err() == nil
	if isStuck {
		secondAttempt, cancel := context.WithTimeout(ctx, service.Timeout)
		defer cancel()
		list, err = stock.ForwardOnNewConn(secondAttempt, service.Stock, q.forwarded)
	}
	if err != nil {
		return wire.Reply{}, err
	}
	return wire.ParseReply(list, q.request.Op), nil
}

// isRepeatable reports whether a request changes nothing, not even a cursor, so that it can be abandoned and sent again.
func isRepeatable(op wire.Op) bool {
	return op == wire.Open || op == wire.Lookup
}

// isInterrupted reports whether a request has failed for a reason that has nothing to do with its table.
func isInterrupted(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.Is(err, master.ErrGone))
}
