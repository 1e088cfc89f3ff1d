package tables_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestExpiry_OneWrongClock ensures that a temporary value lasts as long as it should if the node that writes it and leads has a wrong
// clock, also while another voter is down. The others must keep answering, and name the node.
func TestExpiry_OneWrongClock(t *testing.T) {
	for _, test := range []struct{ atStart, later time.Duration }{
		{atStart: time.Hour, later: time.Hour},
		{atStart: -time.Hour, later: -time.Hour},
		{atStart: 0, later: time.Hour},
		{atStart: time.Hour, later: -time.Hour},
	} {
		t.Run(fmt.Sprint(test.atStart, ",", test.later), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				var offset atomic.Int64
				offset.Store(int64(test.atStart))
				c := newWith(t, 3, func(cfg *cluster.Config) {
					if cfg.Name == "n3" {
						cfg.WallClock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
					}
				})
				right, wrong := c.Nodes[0], c.Nodes[2]
				execute(t, on(wrong), importOp(t, "", "a permanent\n", tables.ImportOptions{}))
				execute(t, on(wrong), writeOp("a", "temporary", tables.Details{Expires: wrong.Now().Add(30 * time.Second)}))
				c.Agree()

				if err := right.TransferLeader(patient(t), wrong.Name()); err != nil {
					t.Fatal(err)
				}
				answersFor(t, right, "temporary", 2*time.Second)
				offset.Store(int64(test.later))
				answersFor(t, right, "temporary", 16*time.Second)
				if faults := fmt.Sprint(right.Status().Faults); !strings.Contains(faults, "the clock of n3 is 1h0m0s") {
					t.Errorf("the faults are %s", faults)
				}
				if got := wrong.Status().ClockOffset.Round(time.Second); got != test.later {
					t.Errorf("the offset is %v", got)
				}

				c.Nodes[1].Kill()
				answersFor(t, right, "temporary", 9*time.Second)
				time.Sleep(5 * time.Second)
				right.Want("t", "a", "permanent")
			})
		})
	}
}

// answersFor ensures that a node gives one answer for the key a throughout some time.
func answersFor(t *testing.T, node *clustertest.Node, want string, duration time.Duration) {
	t.Helper()
	for began := time.Now(); time.Since(began) < duration; time.Sleep(20 * time.Millisecond) {
		if got, _, err := node.Lookup("t", "a"); err != nil || string(got) != want {
			t.Fatalf("after %v: %q, %v", time.Since(began), got, err)
		}
	}
}

// TestExpiry_WrongClockAfterRestart ensures that a leader ends no temporary value before it knows the time on which the voters agree.
// After a restart of all nodes, it has only its own clock at first.
func TestExpiry_WrongClockAfterRestart(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		node := on(c.Leader())
		execute(t, node, importOp(t, "", "a permanent\n", tables.ImportOptions{}))
		execute(t, node, writeOp("a", "temporary", tables.Details{Expires: node.Now().Add(time.Hour)}))
		c.Agree()
		for _, n := range c.Nodes {
			n.Kill()
		}

		// The clock of whichever node wins the election is a day ahead.
		var firstElection sync.Once
		for _, n := range c.Nodes {
			var offset atomic.Int64
			n.Config.WallClock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
			n.Config.Lead = func(ctx context.Context, leader *cluster.Node) {
				firstElection.Do(func() { offset.Store(int64(24 * time.Hour)) })
				tables.Leader{}.Lead(ctx, leader)
			}
			n.Start()
		}
		follower := c.Followers()[0]
		c.Agree()
		answersFor(t, follower, "temporary", 3*time.Second)
	})
}
