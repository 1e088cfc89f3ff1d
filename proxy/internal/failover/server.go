package failover

// This file establishes what the server of a table with a stand-in says, or that it fails; decide.go draws the conclusion.
//
// A lookup passes these stages, each of which can end it:
//
//	askServer            takes the answer to an identical lookup (share.go)
//	askThroughBreaker    sends only occasional trials to a server that fails (trial.go)
//	askUnlessHung        gives up when the server is found to hang (hang.go)
//	forwardAndDiagnose   forwards the lookup to Postfix's own proxymap(8), and tells the breaker the outcome

import (
	"context"
	"errors"
	"time"

	"postraft/proxy/internal/breaker"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

var (
	errServerFails = errors.New("the server of the table fails")
	errServerHangs = errors.New("the server of the table hangs")
)

// askServer sets q.facts.server and q.fromServer, unless it returns nonblock.ErrWouldBlock or ErrInterrupted.
func (q *Query) askServer(ctx context.Context, mode nonblock.Mode) error {
	shared, err := q.sharedReply(mode)
	if err != nil {
		return err
	}
	if shared != nil {
		q.setServerReply(wire.ParseReply(shared, wire.Lookup), FromSharing)
		return nil
	}

	var reply wire.Reply
	if mode == nonblock.NoWait {
		reply, err = q.pollServer(ctx)
	} else {
		reply, err = q.askThroughBreaker(ctx)
	}
	switch {
	case errors.Is(err, nonblock.ErrWouldBlock):
		return err
	case isInterrupted(ctx, err):
		return ErrInterrupted
	case err != nil:
		q.facts.server = failed
	default:
		q.setServerReply(reply, FromStock)
	}
	if q.facts.server == failed {
		q.facts.isLoginRefused = q.session.site.isLoginRefused(q.table)
	}
	return nil
}

func (q *Query) setServerReply(reply wire.Reply, origin Origin) {
	q.fromServer = Result{Reply: reply, Origin: origin}
	switch reply.Status {
	case wire.OK:
		q.facts.server = found
	case wire.NoKey:
		q.facts.server = notFound
	case wire.Retry:
		q.facts.server = failed
	default:
		q.facts.server = refused
	}
}

func (q *Query) useServer() Result {
	reply := q.fromServer.Reply
	if q.fromServer.Origin == FromStock && reply.Status.IsAnswer() {
		if q.hasReachedServer {
			q.table.recordServerAnswer(q.request.Arrived)
		}
		difference := q.compareWithStandIn(reply)
		q.reportAnswer(difference)
		q.share(reply)
	}
	return q.fromServer
}

// pollServer is askThroughBreaker without waiting. It sends a lookup only to a healthy server, which needs no precautions.
func (q *Query) pollServer(ctx context.Context) (wire.Reply, error) {
	if !q.table.isHealthy() && !q.call.IsSent() {
		return wire.Reply{}, nonblock.ErrWouldBlock
	}
	reply, err := q.pollStock(ctx)
	if err != nil {
		return wire.Reply{}, err
	}
	const took = 0 // The event loop hands a slow lookup over to a goroutine.
	q.hasReachedServer = diagnose(reply.Status, took) == breaker.Works
	return reply, nil
}

// askThroughBreaker returns the reply to a lookup. It fails early if the server is known to fail or hang.
func (q *Query) askThroughBreaker(ctx context.Context) (wire.Reply, error) {
	site := q.session.site
	if !q.standIn.IsUsable() || site.isBehind(q.table.config.RaftTable) || site.isLoginRefused(q.table) {
		// The stand-in would not answer, so giving up early gains nothing. The server may only be slow, or accept the login again.
		return q.forwardAndDiagnose(ctx)
	}
	for {
		route, trial := q.table.server.breaker.Admit(q.table.config.RaftTable)
		switch route {
		case breaker.ToFallback:
			return wire.Reply{}, errServerFails
		case breaker.AsTrial:
			return q.runTrial(trial)
		}
		// An abandoned lookup is admitted again, because it may only have been stuck behind a query in another table.
		reply, err := q.askUnlessHung(ctx)
		if !errors.Is(err, errServerHangs) || ctx.Err() != nil {
			return reply, err
		}
	}
}

// askUnlessHung forwards the request. It returns errServerHangs if the server is found to hang meanwhile.
func (q *Query) askUnlessHung(ctx context.Context) (wire.Reply, error) {
	unlessHung, stop := q.session.cancelIfHung(ctx, q.table, q.request.Request)
	defer stop()

	// Each request can block a process of proxymap(8), so it must first get one of a limited number of slots.
	if !q.call.IsSent() {
		if !q.table.server.acquireSlot(unlessHung) {
			return wire.Reply{}, errServerHangs
		}
		defer q.table.server.releaseSlot()
	}
	reply, err := q.forwardAndDiagnose(unlessHung)
	if err != nil && unlessHung.Err() != nil && !isInterrupted(ctx, err) {
		return wire.Reply{}, errServerHangs
	}
	return reply, err
}

// forwardAndDiagnose forwards the request. If that is a lookup which has run to its end, the breaker learns the outcome.
func (q *Query) forwardAndDiagnose(ctx context.Context) (wire.Reply, error) {
	start := time.Now()
	reply, err := q.waitForStock(ctx)
	if q.request.Op != wire.Lookup || ctx.Err() != nil || isInterrupted(ctx, err) {
		return reply, err
	}
	status := reply.Status
	if err != nil {
		status = wire.Retry
	}
	diagnosis := diagnose(status, time.Since(start))
	q.hasReachedServer = diagnosis == breaker.Works
	q.table.server.breaker.Record(q.table.config.RaftTable, diagnosis)
	return reply, err
}

// open opens a table that has a fallback copy. Opening contacts no server, and only proxymap(8) knows the flags of the table, so the
// request is forwarded even in an outage. The exception is a hang, which may have blocked all processes of proxymap(8).
func (q *Query) open(ctx context.Context, mode nonblock.Mode) (Result, error) {
	var reply wire.Reply
	var err error
	switch {
	case mode == nonblock.NoWait:
		return Result{}, nonblock.ErrWouldBlock
	case !q.standIn.IsUsable():
		reply, err = q.waitForStock(ctx)
	case q.table.server.breaker.HasHang():
		err = errServerHangs
	default:
		reply, err = q.askUnlessHung(ctx)
	}

	if isInterrupted(ctx, err) {
		return Result{}, ErrInterrupted
	}
	if err != nil || reply.Status == wire.Retry {
		return q.standInResult(wire.Reply{Status: wire.Retry}, errServerFails), nil
	}
	return Result{Reply: reply, Origin: FromStock}, nil
}
