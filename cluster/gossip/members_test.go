package gossip_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster/gossip"
	"postraft/cluster/internal/simnet"
	"postraft/cluster/peer"
	"postraft/dict/base/testkit"
)

// start starts the member id, which keeps what it knows in dir, until the test ends or stop is called.
func start(t *testing.T, dir, id string, expect *atomic.Int64, join ...string) (m *gossip.Members, stop func()) {
	t.Helper()
	return startWith(t, configOf(t, dir, id, expect, join...))
}

// configOf returns the configuration of a member of the cluster of a and b.
func configOf(t *testing.T, dir, id string, expect *atomic.Int64, join ...string) gossip.Config {
	return gossip.Config{
		ID: id, Bind: testkit.FreePort(t), Advertise: net.IPv4(127, 0, 0, 1), Join: join,
		KnownFile: filepath.Join(dir, id),
		Self:      func() gossip.Meta { return gossip.Meta{Address: id + ":1", Expect: int(expect.Load())} },
		Servers:   func() []string { return []string{"a", "b"} },
		Led:       func() bool { return true },
		Answers:   func(string) bool { return false },
		Changed:   func(string, string) {},
		Conflict:  func(string, string) {},
		Logger:    slog.New(slog.DiscardHandler), Library: log.New(io.Discard, "", 0),
	}
}

// startWith is start for any configuration.
func startWith(t *testing.T, cfg gossip.Config) (m *gossip.Members, stop func()) {
	t.Helper()
	m = gossip.New(cfg)
	if err := m.Start([][]byte{make([]byte, 32)}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx) })
	stop = sync.OnceFunc(func() {
		cancel()
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		running.Wait()
	})
	t.Cleanup(stop)
	return m, stop
}

// TestMembers ensures that members find each other, hear what each says of itself, and that one which was started again finds
// the others by what it knew.
func TestMembers(t *testing.T) {
	dir, expect := t.TempDir(), new(atomic.Int64)
	a, _ := start(t, dir, "a", expect)
	b, stop := start(t, dir, "b", expect, a.Address())
	seen := func(want int) func() error {
		return func() error {
			if got := len(a.Alive()); got != want || len(b.Alive()) != want {
				return fmt.Errorf("a sees %d, b %d", got, len(b.Alive()))
			}
			return nil
		}
	}
	testkit.Eventually(t, "both see each other", seen(2))
	expect.Store(3)
	var announcing sync.WaitGroup // several goroutines may have something to say at once
	for range 4 {
		announcing.Go(b.Announce)
	}
	announcing.Wait()
	testkit.Eventually(t, "a hears what b says now", func() error {
		if m, _ := a.Member("b"); m.Expect != 3 || m.Address != "b:1" {
			return fmt.Errorf("%+v", m)
		}
		return nil
	})
	testkit.Eventually(t, "b has written down where a is", func() error {
		if known, err := gossip.ReadKnown(filepath.Join(dir, "b")); err != nil || known["a"] != a.Address() {
			return fmt.Errorf("%v %v", known, err)
		}
		return nil
	})
	if err := b.Leave(); err != nil {
		t.Error(err)
	}
	stop()
	testkit.Eventually(t, "a is alone", func() error {
		if alive := a.Alive(); len(alive) != 1 {
			return fmt.Errorf("%v", alive)
		}
		return nil
	})
	if said, _ := a.Member("b"); said.Expect != 3 {
		t.Errorf("what b said last is forgotten: %s", fmt.Sprint(said))
	}
	b, _ = start(t, dir, "b", expect)
	testkit.Eventually(t, "both see each other again", seen(2))
}

// TestMembers_CloseBesideSilence ensures that a member ends at once while it waits for the answer of another one.
func TestMembers_CloseBesideSilence(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		network := simnet.New().Host(netip.MustParseAddr("127.0.0.1"))
		ln, err := network.Listen("127.0.0.1:1")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		cfg := configOf(t, t.TempDir(), "a", new(atomic.Int64), ln.Addr().String())
		cfg.Network = network
		_, stop := startWith(t, cfg)
		c, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		began := time.Now()
		stop()
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// TestMembers_JoinSeveral ensures that a member contacts all that it is told to join: they may not know each other.
func TestMembers_JoinSeveral(t *testing.T) {
	var expect atomic.Int64
	a, _ := start(t, t.TempDir(), "a", &expect)
	b, _ := start(t, t.TempDir(), "b", &expect)
	c, _ := start(t, t.TempDir(), "c", &expect)
	if err := a.Join([]string{b.Address(), c.Address()}); err != nil || len(a.Alive()) != 3 {
		t.Errorf("members %v, error %v", a.Alive(), err)
	}
}

// A deafNetwork loses all UDP packets that it receives, and with them every broadcast.
type deafNetwork struct {
	peer.SystemNetwork
}

func (n deafNetwork) ListenPacket(address string) (net.PacketConn, error) {
	conn, err := n.SystemNetwork.ListenPacket(address)
	return deafConn{PacketConn: conn}, err
}

type deafConn struct {
	net.PacketConn
}

func (c deafConn) ReadFrom(buffer []byte) (int, net.Addr, error) {
	for {
		_, _, err := c.PacketConn.ReadFrom(buffer)
		if err != nil {
			return 0, nil, err
		}
	}
}

// TestMembers_MissedBroadcast ensures that a leader learns of a new member well before memberlist's first full exchange after
// 30 seconds, even if it misses the broadcast about that member.
func TestMembers_MissedBroadcast(t *testing.T) {
	t.Parallel()
	dir, expect := t.TempDir(), new(atomic.Int64)
	formed := func() gossip.Meta { return gossip.Meta{Address: "server:1", Formed: true} }

	followerConfig := configOf(t, dir, "a", expect)
	followerConfig.Self = formed
	follower, _ := startWith(t, followerConfig)

	leaderConfig := configOf(t, dir, "b", expect, follower.Address())
	leaderConfig.Self = formed
	leaderConfig.Network = deafNetwork{}
	leader, _ := startWith(t, leaderConfig)
	knows := func(member *gossip.Members, id string) func() error {
		return func() error {
			if _, alive := member.Alive()[id]; !alive {
				return fmt.Errorf("it knows only %v", member.Alive())
			}
			return nil
		}
	}
	testkit.Eventually(t, "the follower knows the leader", knows(follower, "b"))

	newConfig := configOf(t, dir, "c", expect, follower.Address())
	newConfig.Servers = func() []string { return nil }
	newConfig.Led = func() bool { return false }
	startWith(t, newConfig)
	testkit.Within(t, 20*time.Second, "the leader knows the new member", knows(leader, "c"))
}
