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
	_, _, canForward := c.stockForInlineLookup()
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
	if t.handle == nil {
		return c.answerSharedInline(t, raw)
	}
	r := &c.req
	if r.wantsUTF8() && !utf8.Valid(r.key) {
		return false
	}
	value, found, err := c.findCheaply(t, c.foldedKey(t))
	if err != nil || len(c.out)+len(value) > maxInlineReplies || r.wantsUTF8() && !utf8.Valid(value) {
		return false
	}
	if !found && c.checkMiss(t) != nil {
		return false
	}
	result := statusNoKey
	if found {
		result = statusOK
		c.noteFound(t)
	}
	t.counters.asked.Store(c.arrived.Unix())
	c.countResult(t, result)
	c.reply(result, nil, value)
	return true
}

// findCheaply is find for lookups that take microseconds. It fails for all others.
func (c *conn) findCheaply(t *table, key []byte) (value []byte, found bool, err error) {
	quick, ok := t.handle.(dict.QuickReader)
	if !ok {
		return nil, false, errors.ErrUnsupported
	}
	return quick.LookupQuickly(key, c.req.instanceFlags)
}

// stockForInlineLookup returns the stock service and the table if the event loop can forward c.in. The buffer must hold exactly one lookup,
// in a table whose server is not known to fail.
func (c *conn) stockForInlineLookup() (stock *Stock, t *table, ok bool) {
	stock, ok = c.svc.Passthrough.(*Stock)
	if !ok || c.list.parse(c.in) != len(c.in) {
		return nil, nil, false
	}
	t = c.parseLookup()
	if t == nil || t.handle != nil {
		return nil, nil, false
	}
	if copied, hasFallback := c.fallbackOf(t); hasFallback && !copied.isHealthy() {
		return nil, nil, false
	}
	return stock, t, true
}

// relayInline completes the pending lookup if its whole reply has arrived, and needs no change. Otherwise it does nothing and returns false.
func (c *conn) relayInline() bool {
	raw := c.pending.upstream.in
	reply := parseStockReply(raw)
	t := c.cachedTable(c.req.table)
	if t == nil || !reply.isAnswer() {
		return false
	}
	if reply.status == statusNoKey && c.checkMiss(t) != nil {
		return false
	}
	if copied, hasFallback := c.fallbackOf(t); hasFallback {
		c.compareWithFallback(copied, reply)
	}
	c.counters.passed.Add(1)
	c.share(t, reply, raw)
	c.out = append(c.out, raw...)
	c.consume(len(c.in))
	c.pending.stock.putIdle(c.pending.upstream)
	c.pending = pendingLookup{}
	return true
}
