package server

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// An idleCloser keeps idle connections from occupying all places of a listener. It is safe for concurrent use.
type idleCloser struct {
	// limit is the number of open connections above which idle ones are closed, oldest first.
	limit int

	mu        sync.Mutex // guards open and idleSince
	open      int
	idleSince map[net.Conn]time.Time
}

func newIdleCloser(limit int) *idleCloser {
	return &idleCloser{limit: limit, idleSince: map[net.Conn]time.Time{}}
}

// track is the ConnState hook of an http.Server.
func (c *idleCloser) track(conn net.Conn, state http.ConnState) {
	evicted := c.record(conn, state)
	if evicted == nil {
		return
	}
	// Closing the TLS connection itself would send an alert, which can block.
	if encrypted, ok := evicted.(*tls.Conn); ok {
		evicted = encrypted.NetConn()
	}
	evicted.Close()
}

// record notes the new state of a connection, and returns the connection to close, if any.
func (c *idleCloser) record(conn net.Conn, state http.ConnState) net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.idleSince, conn)
	switch state {
	case http.StateIdle:
		c.idleSince[conn] = time.Now()
	case http.StateClosed, http.StateHijacked:
		c.open--
		return nil
	case http.StateNew:
		c.open++
	case http.StateActive:
		return nil
	}
	if c.open <= c.limit {
		return nil
	}
	return c.takeOldestLocked()
}

// takeOldestLocked returns the connection that has been idle for longest, or nil if none is idle.
func (c *idleCloser) takeOldestLocked() net.Conn {
	var oldest net.Conn
	for conn, since := range c.idleSince {
		if oldest == nil || since.Before(c.idleSince[oldest]) {
			oldest = conn
		}
	}
	delete(c.idleSince, oldest)
	return oldest
}
