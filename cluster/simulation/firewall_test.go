package simulation

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/internal/simnet"
)

// A firewall filters the connections that one node opens to the raft ports of the others. Unlike world.drop, it can make them
// fail with an error. Its methods may be called from any goroutine.
type firewall struct {
	mu       sync.Mutex
	open     map[string][]net.Conn // by remote address
	failures map[string]error      // by remote address
}

// installFirewall makes a node open its connections through a new firewall.
func installFirewall(cfg *cluster.Config) *firewall {
	f := &firewall{
		open:     map[string][]net.Conn{},
		failures: map[string]error{},
	}
	network := cfg.Network
	cfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := network.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		return f.filter(conn, address)
	}
	return f
}

func (f *firewall) filter(conn net.Conn, address string) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if failure := f.failures[address]; failure != nil {
		conn.Close()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: failure}
	}
	f.open[address] = append(f.open[address], conn)
	return conn, nil
}

// block ends the open connections to an agent, and makes new ones fail.
func (f *firewall) block(to *agent, failure error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	address := netip.AddrPortFrom(to.ip, raftPort).String()
	f.failures[address] = failure
	for _, conn := range f.open[address] {
		conn.Close()
	}
}

// TestFirewall_BlocksLeadersPort ensures that a follower whose connections to the leader fail does not depose that leader, which it
// could not reach as the next leader either, and that both ends name the cause.
func TestFirewall_BlocksLeadersPort(t *testing.T) {
	for name, failure := range map[string]error{"reject": syscall.ECONNREFUSED, "drop": os.ErrDeadlineExceeded} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, site{expect: 3, voters: 3}, func(w *world) {
				firewalls := map[string]*firewall{}
				w.found(func(cfg *cluster.Config) { firewalls[cfg.Name] = installFirewall(cfg) })
				w.checker.awaitConvergence()
				leader := w.leader()
				victim := w.followers()[0]
				firewalls[victim.name].block(leader, failure)
				w.run(5 * time.Second)
				if now := w.leader(); now != leader {
					w.t.Fatalf("%s has deposed %s", now, leader)
				}
				w.awaitWarning(leader, 10*time.Second, victim.name, leader.name, "7950", "firewall")
				w.awaitWarning(victim, 4*time.Second, victim.name, leader.name, "7950", "firewall")
			})
		})
	}
}

// TestFirewall_BlocksGossip ensures that every node keeps naming the port of a member that receives no gossip, and keeps counting
// that member as alive, although gossip hears it again for some seconds twice a minute.
func TestFirewall_BlocksGossip(t *testing.T) {
	t.Parallel()
	simulate(t, site{expect: 3, voters: 3}, func(w *world) {
		agents := w.found()
		blocked := w.leader()
		w.drop("gossip to "+blocked.name, func(p simnet.Packet) bool { return p.To == netip.AddrPortFrom(blocked.ip, gossipPort) })
		words := []string{blocked.name + " is not receiving gossip", "7951", "firewall"}
		for _, a := range agents {
			w.awaitWarning(a, time.Minute, words...)
		}
		for range 90 {
			w.run(time.Second)
			for _, a := range agents {
				w.awaitWarning(a, tick, words...)
				if alive := a.node.Status().Alive; len(alive) != len(agents) {
					w.t.Fatalf("%s counts only %v as alive", a, alive)
				}
			}
		}
	})
}
