package failover

// This file runs one request for a table that may be on an SQL or LDAP server. If the table has a stand-in, the function decide
// chooses each step. Any other request is simply forwarded to the stock service.

import (
	"context"
	"errors"
	"time"

	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/sharing"
	"postraft/proxy/internal/stock"
	"postraft/proxy/internal/wire"
)

// ErrInterrupted means that the context has ended, or that the front end which connects to the stock service has exited. The client should
// be disconnected without a reply. It then repeats its request to the next process, whereas RETRY would defer mail.
var ErrInterrupted = errors.New("the request was interrupted")

// The reasons to withhold an answer. In the log, each follows "the server of table NAME fails, and".
var (
	errLoginRefused  = errors.New("it refuses the login in that file, so postraft's copy may be outdated and does not answer")
	errBehind        = errors.New("postraft's copy does not answer, because its syncs had stopped while the server was up")
	errContradicted  = errors.New("its fallback copy has an outdated answer for this key")
	errDeletedDomain = errors.New("this domain was deleted shortly before")
	errUncheckedMiss = errors.New("it is not known whether this miss in its fallback copy would reject a recipient")
)

// A Request is a request of a client, with its table resolved.
type Request struct {
	*wire.Request
	Arrived time.Time

	TableName string // as Postfix names it, without "proxy:"
	RaftTable string // the raft table behind that name, or empty
}

// An Origin says where the reply to a request comes from.
type Origin int

// The origins.
const (
	FromStock    Origin = iota + 1 // the stock service has replied to this request
	FromSharing                    // it has just answered an identical request
	FromStandIn                    // the server fails, so the stand-in has answered, or the status is Retry
	FromNobody                     // the stock service has not replied, and there is no stand-in; the status is Retry
	NotForwarded                   // there is no reply; the caller must look the key up in the raft table
)

// A Result is the outcome of a Query. It is valid until the session's next Query. A miss must still pass Session.CheckMiss.
type Result struct {
	Reply       wire.Reply
	Origin      Origin
	ServerTable string // with FromStandIn, the maptype:mapname of the table that fails
	Cause       error  // with FromStandIn and FromNobody, the reason for the status Retry; it contains no key
}

// A Query is one request in progress. It keeps what it has learned, so the event loop can begin it and a goroutine can finish it. It has
// one user at a time, who calls a Start method, then Run until that no longer returns nonblock.ErrWouldBlock, and finally Close.
type Query struct {
	session *Session
	request Request

	standIn StandIn     // nil if the table has none
	table   serverTable // zero if standIn is nil
	copy    copyStandIn // what standIn points to for a fallback copy
	facts   facts

	forwarded []byte         // the request as the stock service gets it; nil for a raft table that has no server
	call      stock.Call     // sends forwarded
	announced *sharing.Query // not nil while identical lookups may be waiting for this one

	// hasReachedServer says that fromServer proves that the server works. A miss may not, because Postfix answers some keys by itself.
	hasReachedServer bool

	fromServer  Result // valid once facts.server is known
	fromStandIn Result // valid once facts.standIn is known
}

// StartStock begins a request for a table of the stock service, which may have a fallback copy.
func (q *Query) StartStock(session *Session, request Request) {
	*q = Query{session: session, request: request}
	q.prepareCall(request.Raw)
	standIn, hasCopy := session.site.Catalog.Copies()[request.TableName]
	if !hasCopy || !isRepeatable(request.Op) {
		return
	}
	q.table = session.site.newServerTable(request.TableName, standIn)
	q.copy = copyStandIn{session: session, copy: standIn}
	q.standIn = &q.copy
	q.facts = facts{kind: fallbackCopy, isEmptied: standIn.IsEmptied}
}

// StartRaft begins a lookup in a raft table, which may have been migrated from a server.
func (q *Query) StartRaft(session *Session, request Request, raftTable StandIn) {
	*q = Query{session: session, request: request}
	original, isMigrated := session.originalOf(request.RaftTable)
	if !isMigrated || !request.IsValidText(request.Key) {
		return
	}
	q.prepareCall(original.appendLookup(session.requestBuffer[:0], request.Request, request.Key))
	q.table = original
	q.standIn = raftTable
	q.facts = facts{
		kind:         migratedTable,
		isEmptied:    original.config.IsEmptied,
		isOverridden: session.site.Catalog.IsOverridden(request.RaftTable, raftTable.Key(request.Request)),
	}
}

func (q *Query) prepareCall(forwarded []byte) {
	q.forwarded = forwarded
	q.call = stock.NewCall(q.session.service.Stock, forwarded, q.session.replyBuffer[:0])
}

// IsStarted is false for the zero Query.
func (q *Query) IsStarted() bool {
	return q.session != nil
}

// Run continues the query. Its only errors are nonblock.ErrWouldBlock and ErrInterrupted. The origins FromStandIn and FromNobody occur
// only with nonblock.MayWait, so the caller is free to log them.
func (q *Query) Run(ctx context.Context, mode nonblock.Mode) (Result, error) {
	switch {
	case q.forwarded == nil:
		return Result{Origin: NotForwarded}, nil
	case q.standIn == nil:
		return q.forward(ctx, mode)
	case q.request.Op == wire.Open:
		return q.open(ctx, mode)
	default:
		return q.lookUp(ctx, mode)
	}
}

// Awaited returns the socket for which Run would have waited. It returns nil if only a Run with nonblock.MayWait can continue.
func (q *Query) Awaited() *nonblock.Socket {
	return q.call.Awaited()
}

// Close releases whatever the query still holds. It does nothing for the zero Query.
func (q *Query) Close() {
	q.call.Close()
	q.withdrawAnnouncement()
}

// lookUp performs the actions of decide until one of them ends the lookup.
func (q *Query) lookUp(ctx context.Context, mode nonblock.Mode) (Result, error) {
	for {
		switch decide(q.facts) {
		case askServer:
			if err := q.askServer(ctx, mode); err != nil {
				return Result{}, err
			}
		case askStandIn:
			if mode == nonblock.NoWait {
				return Result{}, nonblock.ErrWouldBlock
			}
			q.askStandIn()
		case useServer:
			return q.useServer(), nil
		case useStandIn:
			return q.useStandIn(), nil
		case useOverride:
			return Result{Origin: NotForwarded}, nil
		case deferRefusedLogin:
			q.table.state.stats.recordRefusedLogin(q.request.Arrived)
			return q.deferLookup(errLoginRefused), nil
		case deferBehind:
			return q.deferLookup(errBehind), nil
		case deferContradicted:
			return q.deferLookup(errContradicted), nil
		case deferDeletedDomain:
			return q.deferLookup(errDeletedDomain), nil
		case deferUncheckedMiss:
			return q.deferLookup(errUncheckedMiss), nil
		case deferUnanswered:
			return q.deferLookup(q.fromStandIn.Cause), nil
		}
	}
}

// askStandIn sets q.fromStandIn, and adds the answer of the stand-in to q.facts.
func (q *Query) askStandIn() {
	reader := q.session.site.newStandInReader(q.session.service.Instance, q.table, q.facts.kind, q.standIn)
	answer := reader.lookUp(q.request.Request)
	q.fromStandIn = q.standInResult(answer.reply, answer.err)
	q.facts.addStandInAnswer(answer)
	q.facts.isBehind = q.session.site.isBehind(q.table.config.RaftTable)
}

func (q *Query) useStandIn() Result {
	q.session.site.recordFailure(q.table, q.request.Arrived)
	q.table.state.stats.recordCopyAnswer(q.request.Arrived)
	if q.facts.standIn == notFound {
		misses := &q.session.site.standInMisses
		misses.record(misses.table(q.table.config.RaftTable))
	}
	return q.fromStandIn
}

func (q *Query) deferLookup(cause error) Result {
	q.session.site.recordFailure(q.table, q.request.Arrived)
	q.table.state.stats.recordDeferral(q.request.Arrived)
	return q.standInResult(wire.Reply{Status: wire.Retry}, cause)
}

func (q *Query) standInResult(reply wire.Reply, cause error) Result {
	return Result{Reply: reply, Origin: FromStandIn, ServerTable: q.table.name, Cause: cause}
}
