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

// fitsEventLoop reports whether the event loop can serve the connection, as far as its buffers go.
func (c *conn) fitsEventLoop() bool {
	return len(c.out) == 0 && len(c.in) == 0 && cap(c.in) == readSize && c.reportedMemory == 0
}

// answerInline answers the requests at the start of c.in for as long as they are cheap, and removes them from the buffer. It
// reports whether the buffer is then empty. An incomplete request needs a timeout, which the event loop does not have.
func (c *conn) answerInline() (all bool) {
	c.arrived = time.Now()
	used := 0
	for {
		size := c.list.parse(c.in[used:])
		if size == 0 || !c.lookupInline() {
			break
		}
		used += size
	}
	c.consume(used)
	c.observeLatency()
	return len(c.in) == 0
}

// lookupInline answers the request in c.list if it is a cheap lookup that succeeds. Otherwise it does nothing and returns false.
// A failure is logged, which may block, so a lookup that fails is left to the general path too.
func (c *conn) lookupInline() bool {
	r := &c.req
	if r.parse(&c.list, c.svc.Postfix311) != parseOK || r.op != opLookup {
		return false
	}
	t := c.cachedTable(r.table)
	if t == nil || t.handle == nil || r.wantsUTF8() && !utf8.Valid(r.key) {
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
