package stock_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"postraft/proxy/internal/stock"
)

// TestClient_Ages ensures that a connection to the stock service is used again, but not for long: only a new one has the
// service look for tables whose files have changed.
func TestClient_Ages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialed := 0
		var open atomic.Int32
		s := &stock.Client{Dial: func(context.Context) (net.Conn, error) {
			dialed++
			open.Add(1)
			ours, theirs := net.Pipe()
			go func() { // it ends with ours
				buf := make([]byte, 64)
				for {
					if _, err := theirs.Read(buf); err != nil {
						open.Add(-1)
						return
					}
					theirs.Write([]byte("status\x000\x00\x00"))
				}
			}()
			return ours, nil
		}}
		for _, step := range []struct {
			wait time.Duration
			want int
		}{{0, 1}, {4 * time.Second, 1}, {2 * time.Second, 2}, {4 * time.Second, 2}, {time.Hour, 3}} {
			time.Sleep(step.wait)
			if reply, err := s.Forward(t.Context(), nil, []byte("request\x00\x00")); err != nil || string(reply) != "status\x000\x00\x00" {
				t.Fatalf("%q, %v", reply, err)
			}
			synctest.Wait()
			if dialed != step.want || open.Load() > 1 {
				t.Errorf("%v later: %d connections were made, want %d; %d are open", step.wait, dialed, step.want, open.Load())
			}
		}
		synctest.Sleep(10 * time.Second)
		if n := open.Load(); n != 0 {
			t.Errorf("%d connections are open that nobody has asked for since", n)
		}
		s.Forward(t.Context(), nil, []byte("request\x00\x00"))
		s.Close()
		synctest.Wait()
		if n := open.Load(); n != 0 {
			t.Errorf("%d connections are open in the end", n)
		}
	})
}

// TestClient_LongRequest ensures that nobody gets the answer to what the stock service takes for a second request: the end of
// a long one with more attributes than it wants.
func TestClient_LongRequest(t *testing.T) {
	s := &stock.Client{Dial: func(context.Context) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go func() { // it ends with ours
			defer theirs.Close()
			buf := make([]byte, 4096)
			for answer := byte('1'); ; answer++ {
				if _, err := theirs.Read(buf); err != nil {
					return
				}
				if _, err := theirs.Write([]byte{'n', 0, answer, 0, 0}); err != nil {
					return
				}
			}
		}()
		return &buffered{Conn: ours}, nil
	}}
	defer s.Close()
	for _, size := range []int{5000, 10} {
		if reply, err := s.Forward(t.Context(), nil, make([]byte, size)); err != nil || string(reply) != "n\x001\x00\x00" {
			t.Errorf("request of %d bytes: %q, %v", size, reply, err)
		}
	}
}

// buffered is a connection whose writes do not wait for the reader, as those of a socket.
type buffered struct {
	net.Conn
	writes sync.Mutex
}

func (b *buffered) Write(p []byte) (int, error) {
	b.writes.Lock()
	go func() {
		defer b.writes.Unlock()
		b.Conn.Write(p)
	}()
	return len(p), nil
}

// TestClient_ProcessExits ensures that a request is repeated if the process that has just accepted it exits, as it does after
// "postfix reload", but not forever.
func TestClient_ProcessExits(t *testing.T) {
	const answer = "status\x000\x00\x00"
	announce := func(conn net.Conn) { conn.Write([]byte("protocol\x00proxymap_protocol\x00\x00")) }
	receive := func(conn net.Conn) {
		announce(conn)
		conn.Read(make([]byte, 64))
	}
	for name, lastAct := range map[string]func(net.Conn){
		"before the announcement": func(net.Conn) {},
		"before the request":      announce,
		"before the reply":        receive,
	} {
		t.Run(name, func(t *testing.T) {
			var processes sync.WaitGroup
			defer processes.Wait()
			var exitsLeft atomic.Int32
			s := &stock.Client{Announce: true, Dial: func(context.Context) (net.Conn, error) {
				ours, theirs := net.Pipe()
				processes.Go(func() {
					defer theirs.Close()
					if exitsLeft.Add(-1) >= 0 {
						lastAct(theirs)
						return
					}
					receive(theirs)
					theirs.Write([]byte(answer))
				})
				return ours, nil
			}}
			defer s.Close()

			exitsLeft.Store(2)
			if reply, err := s.Forward(t.Context(), nil, []byte("request\x00\x00")); err != nil || string(reply) != answer {
				t.Errorf("after two processes have exited: %q, %v", reply, err)
			}
			exitsLeft.Store(10)
			if reply, err := s.Forward(t.Context(), nil, []byte("request\x00\x00")); err == nil {
				t.Errorf("the request was sent to ten processes that exited, and got %q", reply)
			}
		})
	}
}
