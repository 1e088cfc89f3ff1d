package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// TestForm_AfterFailedCoordinator ensures that a cluster forms although a node that did not see all others has taken pledges.
func TestForm_AfterFailedCoordinator(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, links := clustertest.New(t, 0), &network{}
		add := func(name string) *clustertest.Node {
			return c.Add(func(cfg *cluster.Config) {
				cfg.Name, cfg.BootstrapExpect = name, 3
				if links.Join(cfg); name == "d" {
					links.Block(cfg.Bind)
				}
			})
		}
		add("b")
		pledged := add("c")
		add("d")
		c.Eventually("b has the pledge of c, and fails to get that of d", func() error {
			_, err := os.Stat(filepath.Join(pledged.Config.DataDir, "pledge"))
			return err
		})
		add("a").WaitReady()
		pledged.WaitReady()
	})
}

// TestForm_PledgeHolds ensures that a node stays pledged to a coordinator that may have formed a cluster, and that it pledges
// nothing once it has seen a cluster.
func TestForm_PledgeHolds(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		links := &network{}
		c := clustertest.New(t, 0)
		coordinator := c.Add(links.Join)
		n := c.Add(links.Join)
		if err := n.PledgeTo(coordinator.Status().ID); err != nil {
			t.Fatal(err)
		}
		links.Block(coordinator.Config.Bind)
		if err := n.PledgeTo("a/1"); !errors.Is(err, clustererr.ErrRefused) {
			t.Fatalf("the coordinator does not answer: %v", err)
		}
		links.Heal()
		c.Eventually("the coordinator releases the pledge", func() error { return n.PledgeTo("a/1") })

		links.Block(n.Config.Bind) // So the node gets no configuration.
		member := c.Add(links.Join, func(cfg *cluster.Config) {
			cfg.BootstrapExpect = 1
			cfg.Join = nil
		})
		member.WaitReady()
		c.Eventually("the node has seen the cluster", func() error {
			if err := n.Join(t.Context(), []string{member.Config.Gossip}); err != nil {
				return err
			}
			if err := n.PledgeTo("a/1"); !errors.Is(err, clustererr.ErrRefused) {
				return fmt.Errorf("pledge: %v", err)
			}
			return nil
		})
	})
}
