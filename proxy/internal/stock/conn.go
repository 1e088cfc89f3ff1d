package stock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// readSize is the most that one read receives.
const readSize = 4096

// A conn is one connection to Postfix's proxymap(8). It has one user and one request at a time.
//
// A goroutine needs the connection as a blocking stream, and the event loop needs it as a non-blocking socket. It keeps the form of its
// last use, because each conversion costs system calls.
type conn struct {
	// Exactly one of these is not nil.
	stream nonblock.Stream
	socket *nonblock.Socket

	openedAt time.Time
	isNew    bool   // the connection has not completed a request yet
	received []byte // the part of the reply that has arrived
}

func (c *conn) asStream() nonblock.Stream {
	if c.stream == nil {
		c.stream = c.socket.Attach()
		c.socket = nil
	}
	return c.stream
}

func (c *conn) asSocket() (*nonblock.Socket, error) {
	if c.socket == nil {
		socket, err := nonblock.Detach(c.stream)
		if err != nil {
			return nil, err
		}
		c.socket = socket
		c.stream = nil
	}
	return c.socket, nil
}

func (c *conn) close() {
	if c.socket != nil {
		c.socket.Close()
		return
	}
	c.stream.Close()
}

// readAnnouncement reads the attribute list with which the service greets a new client.
func (c *conn) readAnnouncement(ctx context.Context) error {
	if err := c.readList(ctx); err != nil {
		return err
	}
	if string(c.received) != wire.Announcement {
		return errors.New("not a proxymap service")
	}
	c.received = c.received[:0]
	return nil
}

func (c *conn) send(ctx context.Context, request []byte) error {
	stop := c.interruptWhenDone(ctx)
	defer stop()
	_, err := c.asStream().Write(request)
	return err
}

// readList reads until c.received holds one attribute list. It fails if more data follows the list.
func (c *conn) readList(ctx context.Context) error {
	stop := c.interruptWhenDone(ctx)
	defer stop()
	for {
		list, rest := wire.Cut(c.received)
		switch {
		case list != nil && len(rest) == 0:
			return nil
		case list != nil:
			return errors.New("more than one list")
		case len(c.received) > wire.MaxList:
			return fmt.Errorf("list is longer than %d bytes", wire.MaxList)
		}
		if err := c.readOnce(c.asStream().Read); err != nil {
			return err
		}
	}
}

// readOnce appends the result of one call of read to c.received.
func (c *conn) readOnce(read func([]byte) (int, error)) error {
	end := len(c.received)
	c.received = slices.Grow(c.received, readSize)
	n, err := read(c.received[end : end+readSize])
	if n == 0 {
		return err
	}
	c.received = c.received[:end+n]
	return nil
}

// interruptWhenDone makes all reads and writes fail permanently once ctx has ended. The caller must call stop.
func (c *conn) interruptWhenDone(ctx context.Context) (stop func() bool) {
	stream := c.asStream()
	return context.AfterFunc(ctx, func() {
		longAgo := time.Unix(1, 0)
		stream.SetReadDeadline(longAgo)
		stream.SetWriteDeadline(longAgo)
	})
}
