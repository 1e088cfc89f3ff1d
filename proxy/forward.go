package proxy

import (
	"bytes"
	"context"
	"errors"
	"time"

	"postraft/proxy/master"
)

// stopForwardTimeout is how long a stopping server still waits for the stock service.
const stopForwardTimeout = 500 * time.Millisecond

// noKeyReply is how a reply with the status NOKEY begins, in all versions of the protocol.
const noKeyReply = "status\x001\x00"

// forward lets the stock service answer a request. It waits as long as a Postfix client would, because a database may be slow.
//
// It returns false if the server is stopping, or if the front end that connects to the stock service has exited. The connection
// must then end without a reply. The client repeats its request to the next server, whereas RETRY would defer mail.
func (c *conn) forward(t *table, raw []byte) bool {
	ctx, cancel := context.WithTimeout(c.forwarding, c.svc.timeout())
	defer cancel()
	out, err := c.svc.Passthrough.Forward(ctx, c.out, raw)
	if err != nil {
		if errors.Is(err, master.ErrGone) || c.forwarding.Err() != nil {
			return false
		}
		c.counters.notPassed.Add(1)
		c.warn("forward", t.name, "no answer for table %s from the stock proxymap(8): %v", t.name, err)
		c.noteDeferral()
		c.replyUnavailable(t.name)
		return true
	}
	c.counters.passed.Add(1)

	reply := out[len(c.out):]
	isMiss := c.req.op == opLookup && bytes.HasPrefix(reply, []byte(noKeyReply))
	if isMiss && c.missStatus(t) == statusRetry {
		c.reply(statusRetry, nil, nil)
		return true
	}
	c.out = out
	return true
}
