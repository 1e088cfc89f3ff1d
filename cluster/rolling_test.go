package cluster_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// TestNode_RollingRestart ensures that no write on the other nodes takes two seconds while each node in turn is restarted as the
// agent does it: a leader first transfers its leadership.
func TestNode_RollingRestart(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		for _, n := range c.Nodes {
			restartUnderWrites(t, c, n)
		}
	})
}

func restartUnderWrites(t *testing.T, c *clustertest.Cluster, restarted *clustertest.Node) {
	var writers sync.WaitGroup
	defer writers.Wait()
	writing, stop := context.WithCancel(t.Context())
	defer stop()
	for _, n := range c.Nodes {
		if n == restarted {
			continue
		}
		writers.Go(func() {
			for writing.Err() == nil {
				if err := n.TryPut("t", "k", "v", 2*time.Second); err != nil {
					t.Errorf("a write on %s while %s restarts: %v", n.Config.Name, restarted.Config.Name, err)
				}
				time.Sleep(50 * time.Millisecond)
			}
		})
	}

	if c.Leader() == restarted {
		c.Eventually("another node leads", func() error { return restarted.TransferLeader(t.Context(), "") })
	}
	restarted.Kill()
	time.Sleep(3 * time.Second) // A write that needs this node would time out.
	restarted.Start()
	restarted.WaitReady()
}
