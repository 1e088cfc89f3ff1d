package peer_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/peer"
	"postraft/cluster/trust"
)

// A node is a Port with what it rests on.
type node struct {
	*peer.Port
	identity *trust.Identity
	address  string // as other ports take it
}

// open makes the node with this id, which answers with handle.
func open(t *testing.T, id string, handle peer.Handler, secrets ...string) *node {
	t.Helper()
	return openWith(t, id, handle, new(net.Dialer).DialContext, secrets...)
}

type dialer func(ctx context.Context, network, address string) (net.Conn, error)

func openWith(t *testing.T, id string, handle peer.Handler, dial dialer, secrets ...string) *node {
	t.Helper()
	identity, err := trust.New(trust.Config{ID: id, Protocols: peer.Protocols(), Secrets: secrets})
	if err != nil {
		t.Fatal(err)
	}
	logger := slog.New(slog.DiscardHandler)
	p, err := peer.Listen(peer.Config{Bind: "127.0.0.1:0", Host: "127.0.0.1", Identity: identity, Logger: logger, Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	p.Serve(handle)
	return &node{p, identity, p.Address() + "#" + id}
}

func echo(_ context.Context, from string, kind byte, payload []byte) ([]byte, error) {
	return fmt.Appendf(nil, "%s %d %s", from, kind, payload), nil
}

// TestPort_Ask ensures that a request reaches the handler with who asks, and that each way to fail comes back.
func TestPort_Ask(t *testing.T) {
	secret := trust.NewSecret()
	failures := []error{nil, peer.ErrNotDone, peer.ErrUnknown, peer.ErrRefused, errors.New("else")}
	var handled atomic.Int64
	b := open(t, "b/1", func(ctx context.Context, from string, kind byte, payload []byte) ([]byte, error) {
		handled.Add(1)
		if kind > 0 {
			return nil, fmt.Errorf("%w: because", failures[kind])
		}
		return echo(ctx, from, kind, payload)
	}, secret)
	a := open(t, "a/1", echo, secret)
	if got, err := a.Ask(t.Context(), b.address, 0, []byte("x")); string(got) != "a/1 0 x" || err != nil {
		t.Errorf("%q %v", got, err)
	}
	for kind, want := range []error{1: peer.ErrNotDone, 2: peer.ErrUnknown, 3: peer.ErrRefused, 4: peer.ErrUnknown} {
		if _, err := a.Ask(t.Context(), b.address, byte(kind), nil); !errors.Is(err, want) {
			t.Errorf("request %d: %v, want %v", kind, err, want)
		}
	}
	if n := handled.Load(); n != 6 {
		t.Errorf("6 requests were handled %d times", n)
	}
	_, err := a.Ask(t.Context(), b.Address()+"#b/2", 0, nil)
	if !errors.Is(err, peer.ErrOtherNode) || !errors.Is(err, peer.ErrNotDone) {
		t.Errorf("another node: %v", err)
	}
	b.Close()
	late := open(t, "c/1", echo, secret)
	_, err = late.Ask(t.Context(), b.address, 0, nil)
	if !errors.Is(err, peer.ErrNotDone) || !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("nobody listens: %v", err)
	}
}

// TestPort_AskLost ensures that a request which the other node has received counts as possibly done, if the node ends before it
// answers.
func TestPort_AskLost(t *testing.T) {
	secret := trust.NewSecret()
	received := make(chan struct{})
	b := open(t, "b/1", func(ctx context.Context, _ string, kind byte, _ []byte) ([]byte, error) {
		if kind == 1 {
			close(received)
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return nil, nil
	}, secret)
	var closing sync.WaitGroup
	defer closing.Wait()
	closing.Go(func() {
		<-received
		b.Close()
	})
	a := open(t, "a/1", echo, secret)
	if _, err := a.Ask(t.Context(), b.address, 0, nil); err != nil { // leaves an idle connection
		t.Fatal(err)
	}
	if _, err := a.Ask(t.Context(), b.address, 1, nil); !errors.Is(err, peer.ErrUnknown) || errors.Is(err, peer.ErrNotDone) {
		t.Errorf("%v, want that the outcome is unknown", err)
	}
}

// TestPort_AskAgain ensures that a request comes through even if it removes the secret that its connection was opened with. If
// the second attempt has no effect, the first one may still have had one.
func TestPort_AskAgain(t *testing.T) {
	before, after := trust.NewSecret(), trust.NewSecret()
	for _, second := range []error{nil, peer.ErrNotDone, peer.ErrRefused} {
		var attempts atomic.Int64
		node := make(chan *node, 1)
		b := open(t, "b/1", func(_ context.Context, _ string, kind byte, _ []byte) ([]byte, error) {
			if kind == 0 {
				return nil, nil
			}
			if attempts.Add(1) > 1 {
				return nil, second
			}
			b := <-node
			err := b.identity.SetSecrets(trust.Secrets{after})
			b.Distrust()
			return nil, err
		}, before, after)
		node <- b
		var dialed atomic.Int64
		a := openWith(t, "a/1", echo, func(ctx context.Context, network, address string) (net.Conn, error) {
			dialed.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		}, before, after)
		if _, err := a.Ask(t.Context(), b.address, 0, nil); err != nil { // leaves an idle connection
			t.Fatal(err)
		}
		if err := a.identity.SetSecrets(trust.Secrets{after, before}); err != nil {
			t.Fatal(err)
		}
		_, err := a.Ask(t.Context(), b.address, 1, nil)
		if second == nil && err != nil || second != nil && (!errors.Is(err, peer.ErrUnknown) || errors.Is(err, second)) {
			t.Errorf("after %d attempts, the last with %v: %v", attempts.Load(), second, err)
		}
		if _, err := a.Ask(t.Context(), b.address, 0, nil); err != nil || dialed.Load() != 2 {
			t.Errorf("%v, %d connections: the second one was not used again", err, dialed.Load())
		}
	}
}

// A busyConn is a connection of a node that is busy from some time on. The node notices that the connection has ended only when
// it uses it.
type busyConn struct {
	net.Conn
	busy *atomic.Bool
	used context.Context
	use  func() // ends used
}

func (c *busyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		<-c.used.Done()
	}
	return n, err
}

func (c *busyConn) Write(b []byte) (int, error) {
	if c.busy.Load() {
		c.use()
	}
	return c.Conn.Write(b)
}

func (c *busyConn) Close() error {
	c.use()
	return c.Conn.Close()
}

// TestPort_AskBusy ensures that a request comes through if it ends all idle connections to the other node, and this node has not
// noticed that yet.
func TestPort_AskBusy(t *testing.T) {
	before, after := trust.NewSecret(), trust.NewSecret()
	const conns = 3
	node, together := make(chan *node, 1), sync.WaitGroup{}
	together.Add(conns)
	b := open(t, "b/1", func(_ context.Context, _ string, kind byte, _ []byte) ([]byte, error) {
		if kind == 0 {
			together.Done()
			together.Wait()
			return nil, nil
		}
		select {
		case b := <-node:
			err := b.identity.SetSecrets(trust.Secrets{after})
			b.Distrust()
			return nil, err
		default:
			return nil, nil
		}
	}, before, after)
	node <- b
	var busy atomic.Bool
	a := openWith(t, "a/1", echo, func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		used, use := context.WithCancel(context.Background())
		return &busyConn{c, &busy, used, use}, err
	}, before, after)
	var asking sync.WaitGroup
	for range conns {
		asking.Go(func() {
			if _, err := a.Ask(t.Context(), b.address, 0, nil); err != nil {
				t.Error(err)
			}
		})
	}
	asking.Wait()
	if err := a.identity.SetSecrets(trust.Secrets{after, before}); err != nil {
		t.Fatal(err)
	}
	busy.Store(true)
	if _, err := a.Ask(t.Context(), b.address, 1, nil); err != nil {
		t.Error(err)
	}
}

// TestPort_AskSlowly ensures that a handshake which takes longer than a request is of use to the next request.
func TestPort_AskSlowly(t *testing.T) {
	secret := trust.NewSecret()
	b := open(t, "b/1", echo, secret)
	dialing := make(chan struct{})
	a := openWith(t, "a/1", echo, func(ctx context.Context, network, address string) (net.Conn, error) {
		select {
		case <-dialing: // as over a slow link
		case <-ctx.Done():
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}, secret)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := a.Ask(ctx, b.address, 0, nil); !errors.Is(err, peer.ErrNotDone) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a request that ended before the connection was there: %v", err)
	}
	dialing <- struct{}{} // one connection, no more
	if _, err := a.Ask(t.Context(), b.address, 0, nil); err != nil {
		t.Error(err)
	}
}

// TestPort_Distrust ensures that a secret which is taken away ends the connections that rest on it, and costs no request.
func TestPort_Distrust(t *testing.T) {
	before, after := trust.NewSecret(), trust.NewSecret()
	b := open(t, "b/1", echo, before, after)
	a := open(t, "a/1", echo, before, after)
	c, err := a.RaftStream().Dial(raft.ServerAddress(b.address), 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := b.RaftStream().Accept(); err != nil {
		t.Fatal(err)
	}
	ask := func() {
		t.Helper()
		if _, err := a.Ask(t.Context(), b.address, 0, nil); err != nil {
			t.Error(err)
		}
	}
	ask()
	for _, n := range []*node{a, b} {
		if err := n.identity.SetSecrets(trust.Secrets{after}); err != nil {
			t.Fatal(err)
		}
	}
	if closed := a.Distrust(); closed != 2 {
		t.Errorf("%d connections closed, want that of raft and that of requests", closed)
	}
	b.Distrust()
	ask()
	if _, err := c.Write([]byte("x")); err == nil {
		t.Error("raft's connection is still open")
	}
}

// TestPort_Hold ensures that a node learns at once that another one has ended.
func TestPort_Hold(t *testing.T) {
	secret := trust.NewSecret()
	a, b := open(t, "a/1", echo, secret), open(t, "b/1", echo, secret)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if err := a.Hold(ctx, b.address); err != nil || ctx.Err() == nil {
		t.Errorf("the other end lives: %v", err)
	}
	time.AfterFunc(500*time.Millisecond, b.Close)
	if err := a.Hold(t.Context(), b.address); err != nil {
		t.Error(err)
	}
	if err := a.Hold(t.Context(), b.address); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("the other end has ended: %v", err)
	}
}

// A silent is a connection of somebody who says nothing.
type silent struct {
	net.Conn
	from   string
	closed bool
}

func (s *silent) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(s.from))
}
func (s *silent) Close() error { s.closed = true; return nil }

// TestLimiter ensures that who opens most connections loses the oldest of them, whatever addresses of his network he uses.
func TestLimiter(t *testing.T) {
	l := peer.NewLimiter(4)
	var conns []*silent
	for _, from := range []string{"10.0.0.1:1", "[2001:db8::1]:1", "[2001:db8::2]:1", "[2001:db8:1::1]:1", "10.0.0.2:1"} {
		c := &silent{from: from}
		conns = append(conns, c)
		leave := l.Enter(c)
		defer leave()
	}
	for i, c := range conns {
		if c.closed != (i == 1) {
			t.Errorf("%s: closed %v", c.from, c.closed)
		}
	}
}
