package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
)

// TestForm_AfterFailedCoordinator ensures that a cluster forms although a node that did not see all others has taken pledges.
func TestForm_AfterFailedCoordinator(t *testing.T) {
	t.Parallel()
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
}

// TestForm_PledgeHolds ensures that a node stays pledged to a coordinator that has formed a cluster, or may have.
func TestForm_PledgeHolds(t *testing.T) {
	t.Parallel()
	links := &network{}
	c := clustertest.New(t, 1, links.Join)
	n := c.Add(func(cfg *cluster.Config) {
		links.Join(cfg)
		links.Block(cfg.Bind) // so the node gets no configuration
	})
	coordinator := c.Nodes[0]
	if err := errors.Join(n.Join(t.Context(), n.Config.Join), n.PledgeTo(coordinator.Status().ID)); err != nil {
		t.Fatal(err)
	}
	if err := n.PledgeTo("a/1"); !errors.Is(err, cluster.ErrRefused) {
		t.Fatalf("the coordinator has a cluster: %v", err)
	}
	links.Block(n.Config.Bind, coordinator.Config.Bind)
	if err := n.PledgeTo("a/1"); !errors.Is(err, cluster.ErrRefused) {
		t.Fatalf("the coordinator does not answer: %v", err)
	}
}
