package proxy

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// maxIdleStock limits the idle connections to the stock service. A busy relay that kept fewer than it has concurrent lookups would
	// keep connecting, and master(8) would start further processes, each with its own connections to the database.
	maxIdleStock = 64

	// maxStockDials limits the new connections for one request. After a reload, each previous process of the stock service may
	// accept one more connection before it exits.
	maxStockDials = 3

	// stockReadSize is the size of the read buffer of the stock service. If a request has too many attributes, the service
	// discards the rest of this buffer and takes what follows for another request.
	stockReadSize = 4096
)

// A Stock is a client of the stock proxymap(8), which runs under another service name. It implements Passthrough with a
// pool of connections, and is safe for concurrent use.
type Stock struct {
	// Dial connects to the socket of the service.
	Dial func(ctx context.Context) (net.Conn, error)

	// Announce means that the service sends an announcement, as Postfix does since 3.6.
	Announce bool

	mu    sync.Mutex   // guards the fields below
	idle  []*stockConn // the most recently used one is last
	timer *time.Timer  // calls closeExpired; never nil while there are idle connections
}

var _ Passthrough = (*Stock)(nil)

// Forward implements Passthrough. If the service closes the connection, it sends the request again on another
// one, as Postfix clients do. So a delete may be carried out twice and return NOKEY, if the service ended right after
// the first time.
func (s *Stock) Forward(ctx context.Context, dst, request []byte) ([]byte, error) {
	dials := 0
	for {
		conn, err := s.takeOrDial(ctx)
		if err != nil {
			return dst, fmt.Errorf("connect to the stock service: %w", err)
		}
		err = s.roundtrip(ctx, conn, request)
		if err == nil {
			return s.finish(ctx, conn, dst, request), nil
		}
		conn.close()
		if conn.isNew {
			dials++
		}
		if dials == maxStockDials || ctx.Err() != nil {
			return dst, err
		}
	}
}

// resume is Forward for a request that has already been sent on conn.
func (s *Stock) resume(ctx context.Context, conn *stockConn, dst, request []byte) ([]byte, error) {
	err := conn.readList(ctx)
	if err == nil {
		return s.finish(ctx, conn, dst, request), nil
	}
	conn.close()
	if ctx.Err() != nil {
		return dst, fmt.Errorf("reply of the stock service: %w", err)
	}
	return s.Forward(ctx, dst, request)
}

// roundtrip sends a request, and leaves the reply in conn.in.
func (s *Stock) roundtrip(ctx context.Context, conn *stockConn, request []byte) error {
	if conn.isNew && s.Announce {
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

// finish appends the reply in conn.in to dst, and returns the connection to the pool. It closes it instead if the end of ctx may have
// interrupted it, or if a long request may get a second reply (see stockReadSize).
func (s *Stock) finish(ctx context.Context, conn *stockConn, dst, request []byte) []byte {
	dst = append(dst, conn.in...)
	if ctx.Err() != nil || len(request) > stockReadSize {
		conn.close()
	} else {
		s.putIdle(conn)
	}
	return dst
}

// takeOrDial returns an idle connection or a new one.
func (s *Stock) takeOrDial(ctx context.Context) (*stockConn, error) {
	now := time.Now()
	if conn, ok := s.takeIdle(now); ok {
		return conn, nil
	}
	dialed, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return &stockConn{stream: dialed, opened: now, isNew: true}, nil
}

// takeIdle removes a connection from the pool, if there is one. It does not block.
func (s *Stock) takeIdle(now time.Time) (conn *stockConn, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeExpiredLocked(now)
	if len(s.idle) == 0 {
		return nil, false
	}
	conn = s.idle[len(s.idle)-1]
	s.idle = s.idle[:len(s.idle)-1]
	return conn, true
}

// putIdle returns a connection to the pool. No reply may be outstanding on it.
func (s *Stock) putIdle(conn *stockConn) {
	conn.isNew = false
	conn.in = conn.in[:0]
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.idle) >= maxIdleStock {
		conn.close()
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
	s.closeExpiredLocked(time.Now())
	if len(s.idle) == 0 {
		s.timer = nil
		return
	}
	s.timer.Reset(maxStockAge)
}

func (s *Stock) closeExpiredLocked(now time.Time) {
	s.idle = slices.DeleteFunc(s.idle, func(conn *stockConn) bool {
		if !conn.hasExpired(now) {
			return false
		}
		conn.close()
		return true
	})
}

// Close closes the idle connections.
func (s *Stock) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, conn := range s.idle {
		conn.close()
	}
	s.idle = nil
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
}
