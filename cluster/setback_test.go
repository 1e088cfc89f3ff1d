package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// setBack replaces the data directory of a stopped node by an older copy of it.
func setBack(t *testing.T, n *clustertest.Node, backup string) {
	t.Helper()
	if err := os.RemoveAll(n.Config.DataDir); err != nil {
		t.Fatal(err)
	}
	copyDir(t, backup, n.Config.DataDir)
}

// heal starts each node again that asks for a restart, as its agent does, until a new entry is seen on all.
func heal(t *testing.T, c *clustertest.Cluster) {
	t.Helper()
	testkit.Eventually(t, "all nodes have one history", func() error {
		for _, n := range c.Nodes {
			select {
			case <-n.Done():
				if err := n.Err(); !errors.Is(err, cluster.ErrRestart) {
					t.Fatalf("%s ended: %v", n.Config.Name, err)
				}
				n.Start()
			default:
			}
		}
		if err := c.Nodes[0].TryPut("t", "new", "v", time.Second); err != nil {
			return err
		}
		for _, n := range c.Nodes {
			if _, found, err := n.Lookup("t", "new"); !found {
				return fmt.Errorf("%s: found %v, %v", n.Config.Name, found, err)
			}
		}
		return nil
	})
	c.Agree()
}

// TestNode_AppliedEntriesReplaced ensures that a node which has applied entries that the cluster has no more, because data
// directories were set back to backups, takes everything from the cluster again and says so.
func TestNode_AppliedEntriesReplaced(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		back, away, untouched := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		untouched.Create("t")
		c.Agree()
		backup := filepath.Join(t.TempDir(), "backup")
		back.Kill()
		copyDir(t, back.Config.DataDir, backup)
		back.Start()
		away.Kill()
		for i := range 50 {
			untouched.Put("t", fmt.Sprint("lost", i), "v")
		}
		back.Kill()
		untouched.Kill()
		setBack(t, back, backup)
		back.Start()
		away.Start()
		back.Put("t", "between", "v")
		untouched.Start()
		heal(t, c)
		said := ""
		for _, n := range c.Nodes { // who has to give way depends on who was elected
			said += n.Status().Discarded
		}
		if said == "" {
			t.Error("no status says that data were discarded")
		}
	})
}

// TestNode_AllSetBack ensures the same where all data directories are set back to backups that were taken one after the
// other.
func TestNode_AllSetBack(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		dir := t.TempDir()
		for i, n := range c.Nodes {
			c.Agree()
			n.Kill()
			copyDir(t, n.Config.DataDir, filepath.Join(dir, n.Config.Name))
			n.Start()
			n.WaitReady()
			for j := range 20 {
				c.Leader().Put("t", fmt.Sprint(i, j), "v")
			}
		}
		for _, n := range c.Nodes {
			n.Kill()
			setBack(t, n, filepath.Join(dir, n.Config.Name))
		}
		first := c.Nodes[:2]
		for _, n := range first {
			n.Start()
		}
		first[0].Put("t", "between", "v")
		c.Nodes[2].Start()
		heal(t, c)
	})
}

// copyDir copies a directory of a stopped node.
func copyDir(t testing.TB, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}
