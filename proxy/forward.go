package proxy

import (
	"context"
	"errors"
	"time"

	"postraft/proxy/master"
)

// stopForwardTimeout is how long a stopping server still waits for the stock service.
const stopForwardTimeout = 500 * time.Millisecond

// forward lets the stock service answer a request. It waits as long as a Postfix client would, because a database may be slow. If t is a
// raft table, raw is the request for its original (original.go).
//
// It returns false if the server is stopping, or if the front end that connects to the stock service has exited. The connection
// must then end without a reply. The client repeats its request to the next server, whereas RETRY would defer mail.
func (c *conn) forward(t *table, raw []byte) bool {
	defer c.abandonFlight()
	if c.answerShared(t, raw) {
		return true
	}
	if onServer, hasStandIn := c.serverTableOf(t); hasStandIn {
		return c.forwardOrFallBack(t, onServer, raw)
	}
	if t.isRaft() {
		c.answerFromTable(t) // A reload has just removed the original.
		return true
	}
	out, err := c.askStockAroundHangs(c.forwarding, nil, raw)
	if c.isInterrupted(err) {
		return false
	}
	if err != nil {
		c.counters.notPassed.Add(1)
		c.warn("forward", t.name, "no answer for table %s from the stock proxymap(8): %v", t.name, err)
		c.noteDeferral()
		c.noteStockReply(t, stockReply{status: statusRetry})
		c.replyUnavailable(t.name)
		return true
	}
	c.passOn(t, out)
	return true
}

// askStock returns c.out with the reply of the stock service appended.
func (c *conn) askStock(ctx context.Context, raw []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.svc.timeout())
	defer cancel()
	pending := c.pending
	if pending.upstream == nil {
		return c.svc.Passthrough.Forward(ctx, c.out, raw)
	}
	c.pending = pendingLookup{}
	return pending.stock.resume(ctx, pending.upstream, c.out, raw)
}

// A pendingLookup is a lookup that the event loop has sent to the stock service. The zero value means that there is none.
type pendingLookup struct {
	stock    *Stock
	upstream *stockConn // the connection on which the reply arrives
}

// abandonPending discards the reply to a pending lookup that was answered in another way, for example from a fallback copy.
func (c *conn) abandonPending() {
	if c.pending.upstream != nil {
		c.pending.upstream.close()
		c.pending = pendingLookup{}
	}
}

// isInterrupted reports whether an error of askStock means that the connection must end.
func (c *conn) isInterrupted(err error) bool {
	return err != nil && (errors.Is(err, master.ErrGone) || c.forwarding.Err() != nil)
}

// passOn gives the result of askStock to the client, and to identical lookups.
func (c *conn) passOn(t *table, out []byte) {
	c.counters.passed.Add(1)
	raw := out[len(c.out):]
	reply := parseStockReply(raw)
	c.noteStockReply(t, reply)
	c.share(t, reply, raw)
	c.relay(t, out)
}

// relay takes over c.out with a reply of the stock service appended, unless that is a miss which must be deferred.
func (c *conn) relay(t *table, out []byte) {
	if t.isRaft() {
		c.answerFromOriginal(t, parseStockReply(out[len(c.out):]))
		return
	}
	isMiss := c.req.op == opLookup && parseStockReply(out[len(c.out):]).status == statusNoKey
	if isMiss && c.missStatus(t) == statusRetry {
		c.reply(statusRetry, nil, nil)
		return
	}
	c.out = out
}

// A stockReply is a reply of the stock service, in any version of the protocol.
type stockReply struct {
	status status // statusBad if the reply is malformed or incomplete
	value  []byte // of a lookup
}

func parseStockReply(raw []byte) stockReply {
	var l attrList
	if l.parse(raw) != len(raw) {
		return stockReply{status: statusBad}
	}
	code, ok := parseUint(l.attrs[0].value)
	if !ok || !l.has(0, "status") {
		return stockReply{status: statusBad}
	}
	reply := stockReply{status: status(code)}
	if reply.status == statusOK && l.has(l.count-1, "value") {
		reply.value = l.attrs[l.count-1].value
	}
	return reply
}

// isAnswer reports whether a lookup has found its key, or has certainly not.
func (r stockReply) isAnswer() bool {
	return r.status == statusOK || r.status == statusNoKey
}
