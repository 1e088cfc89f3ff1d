package proxy

// This file lets the event loop forward lookups to the stock service, which is Postfix's own proxymap(8). A relay with SQL or LDAP tables
// forwards dozens of lookups for each message, and a goroutine would have to be woken twice for each of them.
//
// The loop handles only the usual case, in two steps that cannot block:
//
//  1. forwardLocked sends the lookup on an idle connection to the stock service, and watches that connection.
//  2. handleReplyLocked reads the reply, and passes it on to the client.
//
// In any other case, such as a failure or a reply that is slow or long, the loop hands the client back to its own goroutine.
//
// Invariant: between the steps, the request stays in conn.in, and conn.pending has the connection on which it was sent. So the goroutine
// can take over at any time, and the database still gets only one query.

import (
	"time"

	"golang.org/x/sys/unix"
)

// loopReplyTimeout is how long the loop waits for a reply. The client's goroutine then takes over, because only it enforces the real
// timeouts, and tests whether the database hangs.
const loopReplyTimeout = 100 * time.Millisecond

// forwardLocked sends the request in c.in to the stock service. It reports whether the loop can keep the client.
func (l *eventLoop) forwardLocked(c *loopClient) (keep bool) {
	stock, ok := c.stockForInlineLookup()
	if !ok {
		return false
	}
	upstream, ok := stock.takeIdle(c.arrived)
	if !ok {
		return false // Connecting may block.
	}
	if err := upstream.makeBare(); err != nil {
		stock.putIdle(upstream)
		return false
	}
	sent, errno := rawSend(upstream.fd, c.in)
	if errno != 0 || sent < len(c.in) {
		upstream.close()
		return false
	}

	c.pending = pendingLookup{stock: stock, upstream: upstream}
	c.waitingSince.Store(0) // A client that waits for the server must not be evicted as idle.
	if err := l.poller.watch(upstream.fd); err != nil {
		return false
	}
	l.clients[upstream.fd] = c
	if c.replyTimer == nil {
		c.replyTimer = time.AfterFunc(loopReplyTimeout, c.socket.wakeOwner)
	} else {
		c.replyTimer.Reset(loopReplyTimeout)
	}
	return true
}

// handleReplyLocked reads once from the stock service, and answers the client. It reports whether the loop can keep the client.
func (l *eventLoop) handleReplyLocked(c *loopClient) (keep bool) {
	upstream := c.pending.upstream
	received, errno := rawReceive(upstream.fd, upstream.freeSpace())
	if errno == unix.EAGAIN {
		return true // There is nothing to read after all.
	}
	if errno != 0 {
		return false
	}
	upstream.in = upstream.in[:received]

	// relayInline returns the connection to the pool, where another goroutine may take it at once.
	l.unwatchUpstreamLocked(c)
	return c.relayInline() && c.sendReplies()
}

// unwatchUpstreamLocked ends the loop's wait for a reply, if there is such a wait.
func (l *eventLoop) unwatchUpstreamLocked(c *loopClient) {
	upstream := c.pending.upstream
	if upstream == nil || l.clients[upstream.fd] != c {
		return
	}
	c.replyTimer.Stop()
	delete(l.clients, upstream.fd)
	l.poller.unwatch(upstream.fd)
}

// makeBare takes the socket from Go's network poller, so that c.fd is valid.
func (c *stockConn) makeBare() error {
	if c.stream == nil {
		return nil
	}
	fd, err := detach(c.stream)
	if err != nil {
		return err
	}
	c.stream = nil
	c.fd = fd
	return nil
}
