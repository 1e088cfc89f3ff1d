package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	maxIdleStock = 8 // idle connections to the stock service

	// maxStockDials limits the new connections for one request. After a reload, each previous process of the stock service may
	// accept one more connection before it exits.
	maxStockDials = 3

	// maxStockAge is how long a connection is used. The stock service checks for changed table files only when a client
	// connects, and it cannot end while a connection is open. Postfix clients reconnect after the same time (ipc_idle).
	maxStockAge = 5 * time.Second

	// stockReadSize is the size of the read buffer of the stock service. If a request has too many attributes, the service
	// discards the rest of this buffer and takes what follows for another request.
	stockReadSize = 4096
)

// A Stock is a client of the stock proxymap(8), which runs under another service name. It implements Passthrough with a
// few connections. Each has one request at a time.
type Stock struct {
	// Dial connects to the socket of the service.
	Dial func(ctx context.Context) (net.Conn, error)

	// Announce means that the service sends an announcement, as Postfix does since 3.6.
	Announce bool

	mu    sync.Mutex
	idle  []stockConn
	timer *time.Timer // calls closeExpired; nil if there are no idle connections
}

type stockConn struct {
	net.Conn
	opened time.Time
	isNew  bool // nothing has been read yet
}

func (c stockConn) expired() bool { return time.Since(c.opened) >= maxStockAge }

var _ Passthrough = (*Stock)(nil)

// Forward implements Passthrough. If the service closes the connection, it sends the request again on another
// one, as Postfix clients do. So a delete may be carried out twice and return NOKEY, if the service ended right after
// the first time.
func (s *Stock) Forward(ctx context.Context, dst, request []byte) ([]byte, error) {
	dials := 0
	for {
		conn, err := s.getConn(ctx)
		if err != nil {
			return dst, fmt.Errorf("connect to the stock service: %w", err)
		}
		reply, err := s.roundtrip(ctx, conn, dst, request)
		if err == nil && len(request) <= stockReadSize {
			s.putConn(conn)
			return reply, nil
		}
		conn.Close() // after a long request the service may send a second reply, see stockReadSize
		if err == nil {
			return reply, nil
		}
		if conn.isNew {
			dials++
		}
		if dials == maxStockDials || ctx.Err() != nil {
			return dst, err
		}
	}
}

// forwardAfresh implements freshForwarder.
func (s *Stock) forwardAfresh(ctx context.Context, request []byte) ([]byte, error) {
	single := &Stock{Dial: s.Dial, Announce: s.Announce}
	defer single.Close()
	return single.Forward(ctx, nil, request)
}

// getConn returns an idle connection or a new one.
func (s *Stock) getConn(ctx context.Context) (stockConn, error) {
	s.mu.Lock()
	s.closeExpiredLocked()
	if n := len(s.idle); n > 0 {
		conn := s.idle[n-1]
		s.idle = s.idle[:n-1]
		s.mu.Unlock()
		return conn, nil
	}
	s.mu.Unlock()
	opened := time.Now()
	conn, err := s.Dial(ctx)
	if err != nil {
		return stockConn{}, err
	}
	return stockConn{Conn: conn, opened: opened, isNew: true}, nil
}

// putConn makes a connection available for the next request.
func (s *Stock) putConn(conn stockConn) {
	conn.SetDeadline(time.Time{})
	conn.isNew = false
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeExpiredLocked()
	if len(s.idle) >= maxIdleStock || conn.expired() {
		conn.Close()
		return
	}
	s.idle = append(s.idle, conn)
	if s.timer == nil {
		s.timer = time.AfterFunc(maxStockAge, s.closeExpired)
	}
}

// closeExpired closes the expired connections, and starts the timer again if others are left.
func (s *Stock) closeExpired() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closeExpiredLocked(); len(s.idle) > 0 {
		s.timer.Reset(maxStockAge)
	} else {
		s.timer = nil
	}
}

func (s *Stock) closeExpiredLocked() {
	s.idle = slices.DeleteFunc(s.idle, func(c stockConn) bool {
		if c.expired() {
			c.Close()
			return true
		}
		return false
	})
}

// Close closes the idle connections.
func (s *Stock) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, conn := range s.idle {
		conn.Close()
	}
	s.idle = nil
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
}

// interruptWhenDone makes reads and writes on conn fail when ctx ends.
func interruptWhenDone(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
}

func (s *Stock) roundtrip(ctx context.Context, conn stockConn, dst, request []byte) ([]byte, error) {
	stop := interruptWhenDone(ctx, conn)
	defer stop()
	if conn.isNew && s.Announce {
		if err := readAnnouncement(conn); err != nil {
			return nil, fmt.Errorf("announcement of the stock service: %w", err)
		}
	}
	if _, err := conn.Write(request); err != nil {
		return nil, fmt.Errorf("send to the stock service: %w", err)
	}
	reply, err := readList(conn, dst)
	if err != nil {
		return nil, fmt.Errorf("reply of the stock service: %w", err)
	}
	return reply, nil
}

func readAnnouncement(conn net.Conn) error {
	announced, err := readList(conn, nil)
	if err != nil {
		return err
	}
	if string(announced) != announcement {
		return errors.New("not a proxymap service")
	}
	return nil
}

// readList appends one attribute list to dst. It fails if more data follows the list.
func readList(conn net.Conn, dst []byte) ([]byte, error) {
	from := len(dst)
	var l attrList
	buf := make([]byte, readSize)
	for {
		n, err := conn.Read(buf)
		dst = append(dst, buf[:n]...)
		switch size := l.parse(dst[from:]); {
		case size == len(dst)-from && size > 0:
			return dst, nil
		case size > 0:
			return nil, errors.New("more than one list")
		case len(dst)-from > MaxList:
			return nil, errors.New("list too long")
		case err != nil:
			return nil, err
		}
	}
}
