package proxy

// This file lets the event loop forward lookups to the stock service, which is Postfix's own proxymap(8). A relay with SQL or LDAP tables
// forwards dozens of lookups for each message, and a goroutine would have to be woken twice for each of them.
//
// The loop handles only the usual case, in two steps that cannot block:
//
//  1. forwardLocked sends the lookup on an idle connection to the stock service, and watches that connection.
//  2. handleReplyLocked reads the reply, and passes it on to the client.
//
// In any other case, such as a failure or a reply that is slow or long, a step returns false. Its caller then hands the client back to its
// own goroutine, which finds the request still in conn.in, and one of two states:
//
//   - conn.pending is zero: the lookup has not been sent, and the goroutine sends it.
//   - conn.pending is set: the goroutine reads the rest of the reply from that connection, so the database gets only one query.
//
// The methods whose names end in Locked need eventLoop.mu.

import (
	"time"

	"golang.org/x/sys/unix"
)

// loopReplyTimeout is how long the loop waits for a reply. The client's goroutine then takes over, because only it enforces the real
// timeouts, and tests whether the database hangs.
const loopReplyTimeout = 100 * time.Millisecond

// forwardLocked sends the lookup in c.in to the stock service. It reports whether the loop can keep the client.
func (l *eventLoop) forwardLocked(c *loopClient) (keep bool) {
	forward, ok := c.inlineForwardOf()
	if !ok || c.beginFlightInline(forward.table, forward.request) == leaveToGoroutine {
		return false
	}
	upstream, ok := forward.stock.trySend(forward.request, c.arrived)
	if !ok {
		return false
	}
	c.pending = pendingLookup{stock: forward.stock, upstream: upstream}
	c.waitingSince.Store(0) // A client that waits for the server must not be evicted as idle.
	err := l.watchUpstreamLocked(c)
	return err == nil
}

// handleReplyLocked reads the reply to the pending lookup, and answers the client. It reports whether the loop can keep the client.
func (l *eventLoop) handleReplyLocked(c *loopClient) (keep bool) {
	upstream := c.pending.upstream
	received, errno := rawReceive(upstream.fd, upstream.freeSpace())
	if errno == unix.EAGAIN {
		return true // There is nothing to read after all.
	}

	// This must precede relayInline, which returns the connection to the pool, where another goroutine may take it at once.
	l.unwatchUpstreamLocked(c)
	if errno != 0 || received == 0 {
		return false // The stock process has exited.
	}
	upstream.in = upstream.in[:len(upstream.in)+received]
	if isRelayed := c.relayInline(); !isRelayed {
		return false
	}
	return c.sendReplies()
}

// watchUpstreamLocked makes the loop wait for the reply to the pending lookup, for at most loopReplyTimeout.
func (l *eventLoop) watchUpstreamLocked(c *loopClient) error {
	fd := c.pending.upstream.fd
	if err := l.poller.watch(fd); err != nil {
		return err
	}
	l.upstreams[fd] = c
	if c.replyTimer == nil {
		c.replyTimer = time.AfterFunc(loopReplyTimeout, c.socket.wakeOwner)
	} else {
		c.replyTimer.Reset(loopReplyTimeout)
	}
	return nil
}

// unwatchUpstreamLocked undoes watchUpstreamLocked. It does nothing if the loop is not waiting for a reply for this client.
func (l *eventLoop) unwatchUpstreamLocked(c *loopClient) {
	upstream := c.pending.upstream
	if upstream == nil || l.upstreams[upstream.fd] == nil {
		return
	}
	c.replyTimer.Stop()
	delete(l.upstreams, upstream.fd)
	l.poller.unwatch(upstream.fd)
}

// trySend sends a request on an idle connection, which then belongs to the caller. If that is impossible without blocking, ok is false
// and the service has received no complete request.
func (s *Stock) trySend(request []byte, now time.Time) (conn *stockConn, ok bool) {
	conn, ok = s.takeIdle(now)
	if !ok {
		return nil, false
	}
	if err := conn.makeBare(); err != nil {
		s.putIdle(conn)
		return nil, false
	}
	sent, errno := rawSend(conn.fd, request)
	if errno != 0 || sent < len(request) {
		conn.close()
		return nil, false
	}
	return conn, true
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
