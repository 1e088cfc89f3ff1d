package stock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// A Call is one request to Postfix's proxymap(8), which an event loop can begin and a goroutine can finish.
//
// The loop calls Poll, which handles only the usual case: there is an idle connection, and the whole reply arrives at once. In any other
// case a goroutine calls Wait, which continues where Poll has stopped. So a slow database does not get the same query twice.
//
// A Call has one user at a time, who must call Close in the end.
type Call struct {
	service Forwarder
	client  *Client // the service, if it is a Client; otherwise Poll can do nothing
	request []byte

	state callState
	conn  *conn  // on which Poll has sent the request; nil in the states unsent and replied
	reply []byte // empty, except in the state replied
}

// A callState says how far Poll has come.
type callState int

const (
	unsent    callState = iota
	sent                // no part of the reply has arrived
	needsWait           // a part of the reply has arrived, or the connection has failed
	replied
)

// NewCall returns a call that has not been sent. Its reply is stored in buffer if it fits.
func NewCall(service Forwarder, request, buffer []byte) Call {
	client, _ := service.(*Client)
	return Call{service: service, client: client, request: request, reply: buffer[:0]}
}

// Poll takes the next step without blocking: it sends the request, or reads the reply. It returns nil unless the reply is complete.
func (c *Call) Poll(ctx context.Context, now time.Time) (reply []byte) {
	switch c.state {
	case unsent:
		c.trySend(now)
	case sent:
		c.tryReceive(ctx)
	}
	if c.state != replied {
		return nil
	}
	return c.reply
}

// Awaited returns the socket that must become readable before the next Poll. It returns nil if polling again would not help.
func (c *Call) Awaited() *nonblock.Socket {
	if c.state != sent {
		return nil
	}
	return c.conn.socket
}

// IsSent reports whether Poll has sent the request, so that Wait will only collect the reply.
func (c *Call) IsSent() bool {
	return c.state != unsent
}

// Wait blocks until the reply has arrived, and returns it. Calling Wait again repeats the request.
func (c *Call) Wait(ctx context.Context) (reply []byte, err error) {
	defer c.Close() // This resets the state, but leaves the bytes of the returned reply intact.
	if c.conn != nil {
		err := c.conn.readList(ctx)
		if err == nil {
			c.takeReply(ctx)
		} else if ctx.Err() != nil {
			return nil, fmt.Errorf("reply of the stock service: %w", err)
		}
	}
	if c.state == replied {
		return c.reply, nil
	}

	// The request was never sent, or the process that received it has exited.
	return c.service.Forward(ctx, c.reply, c.request)
}

// Close abandons a reply that is outstanding. It closes that connection, so that no other request can get the reply.
func (c *Call) Close() {
	if c.conn != nil {
		c.conn.close()
		c.conn = nil
	}
	c.reply = c.reply[:0]
	c.state = unsent
}

// trySend sends the request on an idle connection. If that fails, the service has received no complete request, so Wait can send it.
func (c *Call) trySend(now time.Time) {
	if c.client == nil {
		return
	}
	idle := c.client.pool.take(now)
	if idle == nil {
		return
	}
	socket, err := idle.asSocket()
	if err != nil {
		c.client.pool.put(idle)
		return
	}
	if _, err := socket.Send(c.request); err != nil {
		idle.close()
		return
	}
	c.conn = idle
	c.state = sent
}

func (c *Call) tryReceive(ctx context.Context) {
	err := c.conn.readOnce(c.conn.socket.Receive)
	if errors.Is(err, nonblock.ErrWouldBlock) {
		return
	}
	list, rest := wire.Cut(c.conn.received)
	if err != nil || list == nil || len(rest) > 0 {
		c.state = needsWait
		return
	}
	c.takeReply(ctx)
}

// takeReply copies the complete reply, and releases the connection for other requests.
func (c *Call) takeReply(ctx context.Context) {
	c.reply = append(c.reply, c.conn.received...)
	c.client.release(ctx, c.conn, c.request)
	c.conn = nil
	c.state = replied
}
