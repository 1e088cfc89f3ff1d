package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// lookupConsistent looks up a key of the table t after every write that was answered before the call.
func lookupConsistent(ctx context.Context, n *clustertest.Node, key []byte) (value []byte, found bool, err error) {
	if err := n.Barrier(ctx); err != nil {
		return nil, false, err
	}
	return n.Lookup("t", string(key))
}

// TestNode_ConsistentReadAsksVoters ensures that a leader which is cut off from the other voters, and does not know it yet,
// answers no consistent read although a nonvoter still listens to it: the others have a leader of their own, and newer data.
func TestNode_ConsistentReadAsksVoters(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			links.Join(cfg)
			if cfg.Name == "n3" {
				cfg.HeartbeatTimeout = time.Hour // it does not depose itself
			}
		})
		listener := c.Add(func(cfg *cluster.Config) {
			links.Join(cfg)
			cfg.Nonvoter = true
		})
		listener.WaitReady()
		old := c.Nodes[2]
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		c.Eventually("n3 leads", func() error { return c.Leader().TransferLeader(ctx, old.Config.Name) })
		old.Create("t")
		old.Put("t", "k", "old")
		c.Agree()
		read := func(patience time.Duration) (string, error) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			value, _, err := lookupConsistent(ctx, old, []byte("k"))
			return string(value), err
		}
		if v, err := read(testkit.Patience); err != nil || v != "old" {
			t.Fatalf("before: %q %v", v, err)
		}
		links.Part(old, listener)
		for _, n := range c.Nodes[:2] {
			n.Put("t", "k", "new")
		}
		if s := old.Status(); s.State != "leader" {
			t.Fatalf("the case did not come about: %+v", s)
		}
		if v, err := read(time.Second); !errors.Is(err, dict.ErrRetry) {
			t.Errorf("cut off: %q %v", v, err)
		}
		links.Heal()
		if v, err := read(testkit.Patience); err != nil || v != "new" {
			t.Errorf("healed: %q %v", v, err)
		}
	})
}
