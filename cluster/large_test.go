package cluster_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// A countedConn counts its writes.
type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// TestNode_LargeCluster ensures that the nonvoters of a large cluster get fewer messages than the voters, and yet every change.
// A large message, which holds a turn, is followed by no pause. A nonvoter that was down gets its proof soon.
func TestNode_LargeCluster(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var counters sync.Map
		writesTo := func(address string) *atomic.Int64 {
			counter, _ := counters.LoadOrStore(address, new(atomic.Int64))
			return counter.(*atomic.Int64)
		}
		edit := func(cfg *cluster.Config) {
			cfg.Voters, cfg.HeartbeatTimeout = 3, 2*time.Second
			cfg.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
				conn, err := cfg.Network.Dial(ctx, address)
				return countedConn{conn, writesTo(address)}, err
			}
		}
		c := clustertest.New(t, 3, edit)
		for range 7 {
			c.Add(edit)
		}
		for _, n := range c.Nodes {
			n.WaitReady()
		}
		nonvoter := c.Nodes[9]
		nonvoter.Create("t")

		toVoter, toNonvoter := writesTo(c.Followers()[0].Config.Bind), writesTo(nonvoter.Config.Bind)
		toVoter.Store(0)
		toNonvoter.Store(0)
		c.Eventually("a nonvoter gets at most half as many messages", func() error {
			if many, few := toVoter.Load(), toNonvoter.Load(); many < 30 || few > many/2 {
				return fmt.Errorf("%d to a voter, %d to a nonvoter", many, few)
			}
			return nil
		})

		// Many new members need the admissions before their own. The log has the first entry already, so raft ignores the data.
		began := time.Now()
		for range 10 { // a pause after each would take 5 s
			admissions := &raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: make([]byte, 32<<10)}
			c.Eventually("the leader sends", func() error {
				leader := c.Leader()
				m := &raft.AppendEntriesRequest{Term: leader.Status().Term, Entries: []*raft.Log{admissions}}
				return leader.Send(nonvoter.Node, m)
			})
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("sending earlier admissions took %v", took)
		}

		// Nodes of a large cluster do not ask for proofs. The leader's usual requests alone would bring none within a second.
		began = time.Now()
		c.Nodes[8].Suspend(time.Hour)
		c.Nodes[8].WaitReady()
		if took := time.Since(began); took > 900*time.Millisecond {
			t.Errorf("a node that was suspended got its proof after %v", took)
		}

		nonvoter.Kill()
		c.Leader().Kill()
		c.Nodes[8].Put("t", "k", "v")
		nonvoter.Start()
		c.Agree()
		nonvoter.WaitReady()
		nonvoter.Want("t", "k", "v")
	})
}
