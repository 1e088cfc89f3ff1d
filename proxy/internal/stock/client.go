// Package stock is a client of the stock service: Postfix's own proxymap(8), which keeps running under another name in master.cf. It
// answers for all tables that are not raft tables, such as unix:passwd.byname or mysql:/etc/postfix/boxes.cf.
//
// A Client sends requests over a pool of connections. A Call is one such request in a form that an event loop can begin without waiting.
package stock

import (
	"context"
	"fmt"
	"net"
	"time"
)

const (
	// maxDials limits the new connections for one request. After a reload, each previous process of the service may accept one more
	// connection before it exits.
	maxDials = 3

	// serviceReadSize is the size of the service's read buffer. If a longer request has too many attributes, the service discards
	// the rest of this buffer, takes what follows for another request, and sends a second reply.
	serviceReadSize = 4096
)

// A Forwarder is a Client, or a replacement for one.
type Forwarder interface {
	// Forward sends a request, which is one attribute list, and appends the reply to dst. On error it appends nothing.
	// master.ErrGone means that the client must connect again.
	Forward(ctx context.Context, dst, request []byte) ([]byte, error)
}

// A Client sends requests to the stock service. It is safe for concurrent use.
type Client struct {
	// Dial connects to the socket of the service.
	Dial func(ctx context.Context) (net.Conn, error)

	// Announce means that the service sends an announcement, as Postfix does since 3.6.
	Announce bool

	pool pool
}

// Forward implements Forwarder. If the service closes the connection, Forward sends the request again on another one, as Postfix's
// clients do. So a delete may be carried out twice and return NOKEY, if the service has exited right after the first time.
func (c *Client) Forward(ctx context.Context, dst, request []byte) ([]byte, error) {
	dials := 0
	for {
		conn, err := c.takeOrDial(ctx)
		if err != nil {
			return dst, fmt.Errorf("connect to the stock service: %w", err)
		}
		err = c.roundTrip(ctx, conn, request)
		if err == nil {
			dst = append(dst, conn.received...)
			c.release(ctx, conn, request)
			return dst, nil
		}
		conn.close()
		if conn.isNew {
			dials++
		}
		if dials == maxDials || ctx.Err() != nil {
			return dst, err
		}
	}
}

// Close closes the idle connections.
func (c *Client) Close() {
	c.pool.close()
}

// ForwardOnNewConn is Forward without the pool. A process of the service has one thread and several clients, so a pooled connection may
// lead to one that is waiting for a database. A new connection always reaches a process that is free.
func ForwardOnNewConn(ctx context.Context, service Forwarder, request []byte) ([]byte, error) {
	client, hasPool := service.(*Client)
	if !hasPool {
		return service.Forward(ctx, nil, request)
	}
	unpooled := &Client{Dial: client.Dial, Announce: client.Announce}
	defer unpooled.Close()
	return unpooled.Forward(ctx, nil, request)
}

func (c *Client) takeOrDial(ctx context.Context) (*conn, error) {
	now := time.Now()
	if idle := c.pool.take(now); idle != nil {
		return idle, nil
	}
	dialed, err := c.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return &conn{stream: dialed, openedAt: now, isNew: true}, nil
}

// roundTrip sends a request, and leaves the reply in conn.received.
func (c *Client) roundTrip(ctx context.Context, conn *conn, request []byte) error {
	if conn.isNew && c.Announce {
		if err := conn.readAnnouncement(ctx); err != nil {
			return fmt.Errorf("announcement of the stock service: %w", err)
		}
	}
	if err := conn.send(ctx, request); err != nil {
		return fmt.Errorf("send to the stock service: %w", err)
	}
	if err := conn.readList(ctx); err != nil {
		return fmt.Errorf("reply of the stock service: %w", err)
	}
	return nil
}

// release returns a connection to the pool after a reply. It closes the connection instead if the end of ctx may have made it unusable,
// or if a second reply may follow.
func (c *Client) release(ctx context.Context, conn *conn, request []byte) {
	if ctx.Err() != nil || len(request) > serviceReadSize {
		conn.close()
		return
	}
	c.pool.put(conn)
}
