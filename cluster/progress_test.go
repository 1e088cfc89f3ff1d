package cluster_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/internal/freshness"
	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// TestProgress_UnknownClusterID ensures that a node which was stopped before it saved the id of its cluster does not deny an entry that
// it has missed. There is no leader, so only the progress of another node can tell it so.
func TestProgress_UnknownClusterID(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1, clustertest.Growing)
		leader := c.Leader()
		nonvoter := func(cfg *cluster.Config) { cfg.Nonvoter = true }
		current := c.Add(nonvoter)
		behind := c.Add(nonvoter)
		current.WaitReady()
		behind.WaitReady()
		leader.Create("t")
		c.Agree()

		behind.Kill()
		if err := os.RemoveAll(store.Dir(behind.Config.DataDir).Path(store.ClusterFile)); err != nil {
			t.Fatal(err)
		}
		current.Put("t", "new", "v")
		leader.Kill()
		behind.Start()
		time.Sleep(2 * freshness.LeaderWait) // At first, every node defers lookups while it waits for a leader.

		if _, found, err := behind.Lookup("t", "new"); !errors.Is(err, dict.ErrRetry) {
			t.Errorf("got found = %v, %v; want a deferral", found, err)
		}
	})
}
