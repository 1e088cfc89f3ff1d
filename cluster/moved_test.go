package cluster_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// giveNewAddress stops a node, and gives it other addresses for its next start.
func giveNewAddress(c *clustertest.Cluster, n *clustertest.Node) {
	n.Kill()
	n.Config.Bind, n.Config.Gossip = c.FreePort(), c.FreePort()
}

// TestNode_NewAddress ensures that a node which starts at another address is reached there long before gossip has given up the
// old address. It stays reached until then, also after one more start. It never misses what was written meanwhile.
func TestNode_NewAddress(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Agree()
		n := c.Followers()[0]
		links.Block(n.Config.Bind) // the old host is gone
		giveNewAddress(c, n)
		c.Leader().Put("t", "new", "v")
		began := time.Now()
		n.Start()
		neverMissing(t, n, func() bool { return false })
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("it answers after %v", took)
		}
		c.Eventually("raft has the new address", func() error {
			if got := n.AddressInRaft(); got != n.Config.Bind {
				return fmt.Errorf("it has %s", got)
			}
			return nil
		})
		n.Kill()
		n.Start()
		testkit.Within(t, testkit.LongPatience, "gossip has the new address", func() error {
			if err := n.TryPut("t", "k", "v", 2*time.Second); err != nil {
				t.Fatal(err)
			}
			for _, other := range c.Nodes {
				members, _ := other.Members(t.Context())
				if !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Address == n.Config.Bind }) {
					return fmt.Errorf("%s has %+v", other.Config.Name, members)
				}
				if got := other.GossipAddressOf(n.Node); got != n.Config.Gossip {
					return fmt.Errorf("%s has %s", other.Config.Name, got)
				}
			}
			return nil
		})
	})
}

// TestNode_NewAddressIsNeeded ensures that a leader is elected soon if a majority needs a node that has moved, and whose
// log is too short to win.
func TestNode_NewAddressIsNeeded(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		c.Agree()
		n := c.Followers()[0]
		giveNewAddress(c, n)
		c.Leader().Put("t", "new", "v")
		c.Leader().Kill()
		n.Start()
		if err := n.TryPut("t", "k", "v", 4*time.Second); err != nil {
			t.Error(err)
		}
	})
}

// TestNode_StartsUnreachable ensures that a node does not answer from old tables while the others have a leader that cannot reach
// it. Its address may be new, or a name that the others still resolve to the old host.
func TestNode_StartsUnreachable(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join, func(cfg *cluster.Config) { cfg.HeartbeatTimeout = 2 * time.Second })
		c.Leader().Create("t")
		c.Agree()
		n, leader := c.Followers()[0], c.Leader()
		n.Kill()
		links.Block(n.Config.Bind)
		leader.Put("t", "new", "v")
		term := leader.Status().Term
		n.Start()
		heal := time.AfterFunc(7*time.Second, links.Heal) // a node that hears nobody answers after 5 s
		defer heal.Stop()
		neverMissing(t, n, func() bool { s := leader.Status(); return s.State != "leader" || s.Term != term })
	})
}

// TestNode_CopyTakesOver ensures that two agents on copies of one data directory find each other, although the cluster has taken
// the copy for a node that has moved.
func TestNode_CopyTakesOver(t *testing.T) {
	for name, runs := range map[string]bool{"the original starts later": false, "the original was not reached": true} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				var links network
				c := clustertest.New(t, 3, links.Join)
				c.Leader().Create("t")
				c.Agree()
				original := c.Followers()[0]
				original.Kill()
				copied := c.TempDir()
				copyDir(t, original.Config.DataDir, copied)
				if runs {
					original.Start()
					original.Put("t", "k", "v")
					links.Block(original.Config.Bind)
				}
				second := c.Add(links.Join, func(cfg *cluster.Config) {
					cfg.Name, cfg.DataDir = original.Config.Name, copied
					cfg.Join = []string{c.Leader().Config.Gossip} // not the original's address
				})
				ended := func() error { return cmp.Or(original.Err(), second.Err()) }
				c.Eventually("the copy writes", func() error {
					if runs && ended() != nil {
						return nil // the original has reached the copy
					}
					return second.TryPut("t", "k", "v", time.Second)
				})
				if links.Heal(); !runs {
					original.Start()
				}
				c.Eventually("one of the two ends", func() error {
					if err := ended(); !errors.Is(err, clustererr.ErrRefused) {
						return fmt.Errorf("the error is %v", err)
					}
					return nil
				})
			})
		})
	}
}
