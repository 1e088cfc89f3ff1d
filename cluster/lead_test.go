package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/internal/event"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// TestNode_LeadsOnceItCanWrite ensures that a leader whose disk was full when it was elected does a leader's work
// when there is room again, though it was never deposed: it answers consistent reads and takes nodes in.
func TestNode_LeadsOnceItCanWrite(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		disk := &testkit.Disk{}
		c := clustertest.New(t, 1, clustertest.Growing, func(cfg *cluster.Config) { cfg.LogFault = disk.Fault })
		n := c.Nodes[0]
		n.Create("t")
		n.Put("t", "k", "v")
		n.Kill()
		disk.Fail(syscall.ENOSPC)
		n.Start()
		c.Leader()
		time.Sleep(2500 * time.Millisecond) // longer than raft is given to take an entry
		disk.Heal()
		c.Eventually("a consistent read is answered", func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, _, err := lookupConsistent(ctx, n, []byte("k"))
			return err
		})
		c.Add().WaitReady()
	})
}

// TestNode_LeaderRefusesOne ensures that a voter which a firewall keeps from the leader's port does not take the leader for dead.
func TestNode_LeaderRefusesOne(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var refuse atomic.Bool
		var refused atomic.Int64
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			cfg.HeartbeatTimeout = 2 * time.Second // a busy machine elects no other leader
			if cfg.Name == "n1" {                  // the first in turn to call an election
				cfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
					if refuse.Load() {
						refused.Add(1)
						return nil, syscall.ECONNREFUSED
					}
					return cfg.Network.Dial(ctx, address)
				}
			}
		})
		c.Agree()
		refuse.Store(true)
		if err := c.Leader().TransferLeader(t.Context(), "n3"); err != nil {
			t.Fatal(err)
		}
		n3 := c.Nodes[2]
		n3.Create("t")
		term := n3.Status().Term
		before := refused.Load()
		c.Eventually("n1 was refused again and again", func() error {
			if n := refused.Load() - before; n < 20 {
				return fmt.Errorf("%d times", n)
			}
			return nil
		})
		if s := n3.Status(); s.Leader != "n3" || s.Term != term {
			t.Errorf("%s leads in term %d, n3 led in term %d", s.Leader, s.Term, term)
		}
	})
}

// TestNode_TransferToSilent ensures that writes continue when the leadership is to go to a voter that the leader cannot reach, and
// that the caller is told why it stays.
func TestNode_TransferToSilent(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		leader, silent := c.Leader(), c.Followers()[0]
		leader.Create("t")
		links.Part(silent)
		leader.Put("t", "k", "1") // the silent voter lacks it
		err := leader.TransferLeader(t.Context(), silent.Config.Name)
		if err == nil || !strings.Contains(err.Error(), silent.Config.Name+" is unreachable") {
			t.Errorf("the error is %v", err)
		}
		leader.Put("t", "k", "2")
		if err := leader.TransferLeader(t.Context(), ""); err != nil {
			t.Errorf("to any voter: %v", err)
		}
		if events := leader.Status().Events; events[event.TransferStuck] > 0 || c.Leader() == silent {
			t.Errorf("events %v, %s leads", events, c.Leader().Config.Name)
		}
	})
}

// TestNode_TransferToSlow ensures that a caller with a long timeout outlasts a successor that does not answer for a while, as on an
// overloaded host, and that the default timeout of the command still gets an early and certain answer.
func TestNode_TransferToSlow(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		leader := c.Leader()
		slow := c.Followers()[0]
		transferWithin := func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return leader.TransferLeader(ctx, slow.Config.Name)
		}
		links.Part(slow)
		time.AfterFunc(9*time.Second, links.Heal)

		began := time.Now()
		if err := transferWithin(10 * time.Second); !errors.Is(err, dict.ErrRetry) || time.Since(began) > 4*time.Second {
			t.Errorf("with the default timeout: got %v after %v", err, time.Since(began))
		}
		if err := transferWithin(30 * time.Second); err != nil || c.Leader() != slow {
			t.Errorf("with a long timeout: got %v, and %s leads", err, c.Leader().Config.Name)
		}
	})
}

// TestNode_LeaderBackBeforeTurn ensures that a voter calls no election against a leader that has restarted and won a later term
// before it is that voter's turn.
func TestNode_LeaderBackBeforeTurn(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.HeartbeatTimeout = 3 * time.Second }) // no other election
		leader := c.Leader()
		leader.Create("t")
		term := leader.Status().Term
		for _, n := range c.Followers() {
			n.Put("t", "k", "v") // so it knows the leader
			n.NoticeEnd(leader.Node, term-1)
			n.Put("t", "k", "v")
			if now := n.Status().Term; now != term {
				t.Fatalf("%s has gone from term %d to %d", n.Config.Name, term, now)
			}
		}
	})
}
