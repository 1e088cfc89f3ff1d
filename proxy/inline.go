package proxy

import (
	"errors"
	"time"
	"unicode/utf8"

	"postraft/dict"
)

// The event loop serves many connections from one goroutine, so it answers only the requests that take microseconds and cannot
// block. This file decides which those are. The connection's own goroutine answers all others.

// maxInlineReplies limits the replies that the event loop collects for one connection, in bytes. The reply buffer then remains
// too small to count against Config.MaxMemory.
const maxInlineReplies = maxKeptReply / 4

// fitsEventLoop reports whether the event loop can serve the connection: its buffers are small, and hold at most a lookup to forward.
func (c *conn) fitsEventLoop() bool {
	if cap(c.in) != readSize || c.reportedMemory != 0 {
		return false
	}
	if len(c.in) == 0 {
		return true
	}
	_, canForward := c.inlineForwardOf()
	return canForward
}

// answerInline answers the requests at the start of c.in for as long as they are cheap, and removes them from the buffer. It leaves
// an incomplete request, because that needs a timeout, which the event loop does not have.
func (c *conn) answerInline() {
	c.arrived = time.Now()
	used := 0
	for {
		size := c.list.parse(c.in[used:])
		if size == 0 || !c.lookupInline(c.in[used:used+size]) {
			break
		}
		used += size
	}
	c.consume(used)
	c.observeLatency()
}

// parseLookup makes c.req of c.list. It returns nil unless that is a lookup in an approved table which the connection has used before.
func (c *conn) parseLookup() *table {
	if c.req.parse(&c.list, c.svc.Postfix311) != parseOK || c.req.op != opLookup {
		return nil
	}
	return c.cachedTable(c.req.table)
}

// lookupInline answers the request in c.list, whose bytes are raw, if it is a cheap lookup that succeeds. Otherwise it returns false.
// A failure is logged, which may block, so a lookup that fails is left to the general path too.
func (c *conn) lookupInline(raw []byte) bool {
	t := c.parseLookup()
	if t == nil {
		return false
	}
	if !t.isRaft() {
		return c.answerSharedInline(t, raw)
	}
	if request := c.lookupForOriginal(t); request != nil {
		return c.answerSharedInline(t, request)
	}
	value, found, err := c.findCheaply(t)
	if err != nil || len(c.out)+len(value) > maxInlineReplies || c.req.wantsUTF8() && !utf8.Valid(value) {
		return false
	}
	if found {
		c.noteFound(t)
		c.answerLookup(t, statusOK, value)
		return true
	}
	if !c.isHarmlessMiss(t) {
		return false
	}
	c.answerLookup(t, statusNoKey, nil)
	return true
}

// findCheaply looks up the current key in a raft table, if that takes microseconds and needs no warning. Otherwise it fails.
func (c *conn) findCheaply(t *table) (value []byte, found bool, err error) {
	quick, ok := t.handle.(dict.QuickReader)
	if !ok || !c.hasValidKey() {
		return nil, false, errors.ErrUnsupported
	}
	return quick.LookupQuickly(c.foldedKey(t), c.req.instanceFlags)
}

// An inlineForward is a lookup that the event loop can forward.
type inlineForward struct {
	stock   *Stock
	table   *table
	request []byte // what the stock service gets: the client's own request, or the one for an original
}

// inlineForwardOf reports whether the event loop can forward c.in. The buffer must hold exactly one lookup, for a server that is not known
// to fail.
func (c *conn) inlineForwardOf() (forward inlineForward, ok bool) {
	stock, ok := c.svc.Passthrough.(*Stock)
	if !ok || c.list.parse(c.in) != len(c.in) {
		return inlineForward{}, false
	}
	t := c.parseLookup()
	if t == nil {
		return inlineForward{}, false
	}
	if onServer, hasStandIn := c.serverTableOf(t); hasStandIn && !onServer.isHealthy() {
		return inlineForward{}, false
	}
	if !t.isRaft() {
		return inlineForward{stock: stock, table: t, request: c.in}, true
	}
	request := c.lookupForOriginal(t)
	return inlineForward{stock: stock, table: t, request: request}, request != nil
}

// relayInline completes the pending lookup if its whole reply has arrived, and needs no change. Otherwise it does nothing and returns false.
func (c *conn) relayInline() bool {
	raw := c.pending.upstream.in
	reply := parseStockReply(raw)
	t := c.cachedTable(c.req.table)
	if t == nil || !reply.isAnswer() || !c.answerInlineWith(t, raw) {
		return false
	}
	if onServer, hasStandIn := c.serverTableOf(t); hasStandIn {
		c.noteServerReply(t, onServer, reply)
	}
	c.counters.passed.Add(1)
	c.noteStockReply(t, reply)
	c.share(t, reply, raw)
	c.consume(len(c.in))
	c.pending.stock.putIdle(c.pending.upstream)
	c.pending = pendingLookup{}
	c.observeLatency()
	return true
}

// answerInlineWith is relay for the event loop. raw is an answer of the stock service. A miss that may have to be deferred is left to the
// connection's goroutine.
func (c *conn) answerInlineWith(t *table, raw []byte) (isAnswered bool) {
	reply := parseStockReply(raw)
	switch {
	case reply.status == statusNoKey && !c.isHarmlessMiss(t):
		return false
	case !t.isRaft():
		c.out = append(c.out, raw...)
	case reply.status == statusNoKey:
		c.answerLookup(t, statusNoKey, nil)
	default:
		c.answerFromOriginal(t, reply)
	}
	return true
}
