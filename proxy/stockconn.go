package proxy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"
)

// maxStockAge is how long a connection to the stock service is used. That service checks for changed table files only when a client
// connects, and it cannot exit while a connection is open. Postfix clients reconnect after the same time (ipc_idle).
const maxStockAge = 5 * time.Second

// A stockConn is one connection to the stock proxymap(8). It has one user and one request at a time.
//
// A goroutine needs the socket as a stream, which Go's network poller watches. The event loop needs it as a bare descriptor, which that
// poller does not watch. The socket keeps the form of its last use, because each conversion costs system calls.
type stockConn struct {
	stream stream // nil while the socket is a bare descriptor
	fd     int    // non-blocking; valid while stream is nil

	opened time.Time
	isNew  bool   // the connection has not completed a request yet
	in     []byte // the part of the reply that has arrived
}

func (c *stockConn) hasExpired(now time.Time) bool {
	return now.Sub(c.opened) >= maxStockAge
}

func (c *stockConn) close() {
	if c.stream == nil {
		syscall.Close(c.fd)
		return
	}
	c.stream.Close()
}

// asStream returns the socket in the form that a goroutine needs.
func (c *stockConn) asStream() stream {
	if c.stream == nil {
		c.stream = os.NewFile(uintptr(c.fd), "stock proxymap")
	}
	return c.stream
}

// interruptWhenDone makes all reads and writes fail permanently once ctx has ended. The caller must call stop.
func (c *stockConn) interruptWhenDone(ctx context.Context) (stop func() bool) {
	socket := c.asStream()
	return context.AfterFunc(ctx, func() {
		longAgo := time.Unix(1, 0)
		socket.SetReadDeadline(longAgo)
		socket.SetWriteDeadline(longAgo)
	})
}

// readAnnouncement reads the attribute list with which the service greets a new client.
func (c *stockConn) readAnnouncement(ctx context.Context) error {
	if err := c.readList(ctx); err != nil {
		return err
	}
	if string(c.in) != announcement {
		return errors.New("not a proxymap service")
	}
	c.in = c.in[:0]
	return nil
}

func (c *stockConn) send(ctx context.Context, request []byte) error {
	stop := c.interruptWhenDone(ctx)
	defer stop()
	_, err := c.asStream().Write(request)
	return err
}

// readList reads until c.in holds one attribute list. It fails if more data follows the list.
func (c *stockConn) readList(ctx context.Context) error {
	stop := c.interruptWhenDone(ctx)
	defer stop()
	var list attrList
	for {
		size := list.parse(c.in)
		switch {
		case size > 0 && size == len(c.in):
			return nil
		case size > 0:
			return errors.New("more than one list")
		case len(c.in) > MaxList:
			return fmt.Errorf("list is longer than %d bytes", MaxList)
		}
		n, err := c.asStream().Read(c.freeSpace())
		if n == 0 && err != nil {
			return err
		}
		c.in = c.in[:len(c.in)+n]
	}
}

// freeSpace returns the buffer for the next read, which directly follows c.in.
func (c *stockConn) freeSpace() []byte {
	c.in = slices.Grow(c.in, readSize)
	return c.in[len(c.in) : len(c.in)+readSize]
}
