package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/cluster/internal/event"
	"postraft/dict/base/testkit"
)

// wantServers returns a check that the leader has these servers.
func wantServers(c *clustertest.Cluster, names ...string) func() error {
	return func() error {
		s := c.Leader().Status()
		if got := slices.Sorted(slices.Values(append(s.Alive, s.Failed...))); !slices.Equal(got, names) {
			return fmt.Errorf("servers %v", got)
		}
		return nil
	}
}

// TestNode_RemoveAfter ensures that a silent nonvoter is removed, although no leader lasts that long. A silent voter must stay
// until another node has its vote. A removed node that comes back joins again.
func TestNode_RemoveAfter(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		edit := func(cfg *cluster.Config) { cfg.Voters, cfg.RemoveAfter, cfg.Rejoin = 3, 8*time.Second, true }
		c := clustertest.New(t, 4, edit)
		c.Leader().Create("t")
		c.Leader().Put("t", "k", "v")
		c.Nodes[2].Kill()
		c.Nodes[3].Kill()
		elected := time.Now()
		testkit.Within(t, testkit.LongPatience, "the nonvoter is removed", func() error {
			if time.Since(elected) > 3*time.Second {
				c.Leader().TransferLeader(t.Context(), "")
				elected = time.Now()
			}
			return wantServers(c, "n1", "n2", "n3")()
		})
		c.Eventually("the silent voter keeps its vote", wantVoters(c, 3, "n1", "n2", "n3"))
		back := c.Nodes[3]
		back.Start()
		c.Eventually("the removed node starts again", restarts(back))
		back.Start()
		back.WaitReady()
		back.Want("t", "k", "v")
		c.Eventually("the silent voter is removed", wantServers(c, "n1", "n2", "n4"))
		c.Eventually("three vote", wantVoters(c, 3))
	})
}

// TestNode_LeaveKeepsMajority ensures that a voter cannot leave if the others could not continue without it.
func TestNode_LeaveKeepsMajority(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		followers := c.Followers()
		followers[0].Kill()
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		if err := followers[1].Leave(ctx); !errors.Is(err, clustererr.ErrRefused) {
			t.Fatalf("leave: %v", err)
		}
		followers[1].Create("t")
	})
}

// TestNode_LeaveBesideFailedDisk ensures that a voter whose disk has failed does not count towards the quorum that must remain. That voter
// still answers the leader, but it could not store the removal, nor any later write.
func TestNode_LeaveBesideFailedDisk(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, disks := onFaultyDisks(t, 3)
		followers := c.Followers()
		failed, leaving := followers[0], followers[1]
		disks[failed].Fail(syscall.EIO)
		leaving.Put("t", "before", "1") // A node notices the failure only when it writes.
		c.Eventually("the voter notices that its disk fails", func() error {
			if failed.Status().Events[event.DiskFailing] == 0 {
				return errors.New("it has not recorded a failure")
			}
			return nil
		})

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := leaving.Leave(ctx); !errors.Is(err, clustererr.ErrRefused) {
			t.Fatalf("leave: got %v, want %v", err, clustererr.ErrRefused)
		}
		leaving.Put("t", "after", "1")

		disks[failed].Heal()
		c.Agree()
		if err := leaving.Leave(ctx); err != nil {
			t.Errorf("leave after the repair: %v", err)
		}
	})
}

// TestNode_Zones ensures that the votes leave the zone in which the cluster began, so that changes continue without that zone.
func TestNode_Zones(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.Zone = "east" })
		west := c.Add(func(cfg *cluster.Config) { cfg.Zone = "west" })
		c.Add(func(cfg *cluster.Config) { cfg.Zone = "north" })
		c.Add(func(cfg *cluster.Config) { cfg.Zone, cfg.Nonvoter = "home", true })
		c.Eventually("each zone has one vote", func() error {
			if s := west.Status(); len(s.Voters) != 3 || !slices.Equal(s.Voters[1:], []string{"n4", "n5"}) || s.VotersWanted != 3 {
				return fmt.Errorf("voters %v, %d wanted", s.Voters, s.VotersWanted)
			}
			return nil
		})
		if m := mustMembers(t, west)[0]; m.Zone != "east" {
			t.Errorf("%+v", m)
		}
		for _, n := range c.Nodes[:3] {
			n.Kill()
		}
		west.Create("t")
	})
}

// TestNode_QuickReplacement ensures that a cluster lives on if each node leaves as soon as the next one is ready. A node that was
// removed meanwhile knows none of the new ones, and must still find out that its tables are outdated.
func TestNode_QuickReplacement(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		edit := func(cfg *cluster.Config) { cfg.StableFor, cfg.Rejoin = time.Hour, true }
		c := clustertest.New(t, 1, clustertest.Growing, edit)
		last, away := c.Nodes[0], c.Add(edit)
		last.Create("t")
		c.Eventually("the node knows its cluster", func() error {
			_, err := os.Stat(filepath.Join(away.Config.DataDir, "cluster"))
			return err
		})
		away.WaitReady()
		away.Kill()
		c.Eventually("the node is removed", func() error { return last.Remove(t.Context(), away.Name()) })
		for range 3 {
			next := c.Add(edit)
			next.WaitReady()
			if err := last.Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			last = next
			last.Put("t", "k", "v")
		}
		away.Config.Join = []string{last.Config.Gossip}
		away.Start()
		c.Eventually("the removed node starts again", restarts(away))
	})
}

// TestNode_LeaveTogether ensures that the leader and all other voters but one can leave at the same time.
func TestNode_LeaveTogether(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 4)
		followers := c.Followers()
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		var leaving sync.WaitGroup
		for _, n := range append(followers[1:], c.Leader()) {
			leaving.Go(func() {
				if err := n.Leave(ctx); err != nil {
					t.Error(err)
				}
			})
		}
		leaving.Wait()
		followers[0].Create("t")
	})
}

// TestNode_LeaveAnswerLost ensures that Leave ends if the node was removed without an answer. No leader speaks to it any more.
func TestNode_LeaveAnswerLost(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		n := c.Followers()[0]
		c.Eventually("the node is removed", n.BeginLeave)
		c.Eventually("the node has no leader", func() error {
			if leader := n.Status().Leader; leader != "" {
				return fmt.Errorf("it follows %s", leader)
			}
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := n.Leave(ctx); err != nil {
			t.Fatal(err)
		}
	})
}

// restarts returns a check that a node has ended in order to start again.
func restarts(n *clustertest.Node) func() error {
	return func() error {
		if err := n.Err(); !errors.Is(err, cluster.ErrRestart) {
			return fmt.Errorf("its error is %v", err)
		}
		return nil
	}
}

// TestNode_StaysAfterRefusedLeave ensures that a node which could not leave no longer counts as leaving. The leader would otherwise wait
// forever for it to go first.
func TestNode_StaysAfterRefusedLeave(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader := c.Leader()
		followers := c.Followers()
		dead, staying := followers[0], followers[1]
		dead.Kill()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		if err := staying.Leave(ctx); !errors.Is(err, clustererr.ErrRefused) {
			t.Fatalf("leave beside a dead voter: got %v, want %v", err, clustererr.ErrRefused)
		}

		if err := leader.Remove(ctx, dead.Config.Name); err != nil {
			t.Fatal(err)
		}
		if err := leader.Leave(ctx); err != nil {
			t.Fatalf("the leader cannot leave: %v", err)
		}
		staying.Create("t")
	})
}
