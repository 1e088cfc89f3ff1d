package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// TestNode_GivenUp ensures that a write whose caller gave up without a leader, and was told that it did not
// happen, does not happen later with the writes that it would have gone together with.
func TestNode_GivenUp(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		c.Agree()
		n := c.Leader()
		others := c.Followers()
		for _, o := range others {
			o.Kill()
		}
		c.Eventually("nobody leads", func() error {
			if s := n.Status(); s.Leader != "" {
				return errors.New(s.Leader)
			}
			return nil
		})
		put := func(key string, patience time.Duration) <-chan error {
			result := make(chan error, 1)
			go func() { result <- n.TryPut("t", key, "v", patience) }()
			return result
		}
		first := put("first", 500*time.Millisecond)
		time.Sleep(100 * time.Millisecond) // it is under way alone, so that the next two wait, and then go together
		gaveUp, waits := put("gave up", 900*time.Millisecond), put("waits", testkit.Patience)
		<-first
		if err := <-gaveUp; err == nil || errors.Is(err, dict.ErrUnknownOutcome) {
			t.Fatalf("a write without a leader: %v", err)
		}
		for _, o := range others {
			o.Start()
		}
		if err := <-waits; err != nil {
			t.Fatal(err)
		}
		c.Agree()
		n.Want("t", "waits", "v")
		n.Want("t", "gave up", "")
	})
}

// single is a client with a single thread. It writes for some time, one update after the other, and returns how much of that time
// the updates took.
func single(t *testing.T, n *clustertest.Node, limit, during time.Duration) (waited time.Duration) {
	t.Helper()
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		began := time.Now()
		if err := n.TryPut("t", "k", "v", n.WriteWithin(limit)); !errors.Is(err, dict.ErrRetry) {
			t.Errorf("an update that cannot be made: %v", err)
		}
		waited += time.Since(began)
	}
	return waited
}

// TestNode_WaitsOnce ensures that a client with a single thread and many updates waits only once while there is no majority, and
// that its updates are made as soon as there is one again.
func TestNode_WaitsOnce(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		c.Agree()
		n, others := c.Nodes[0], c.Nodes[1:]
		for _, o := range others {
			o.Kill()
		}
		c.Eventually("nobody leads", func() error {
			if s := n.Status(); s.Leader != "" {
				return errors.New(s.Leader)
			}
			return nil
		})
		const limit = 500 * time.Millisecond
		if waited := single(t, n, limit, 6*limit); waited < limit || waited > 2*limit {
			t.Errorf("it waited for %v in all, and %v is the limit", waited, limit)
		}
		for _, o := range others {
			o.Start()
		}
		c.Eventually("updates may take their time again", func() error {
			if within := n.WriteWithin(time.Hour); within < time.Hour {
				return fmt.Errorf("%v", within)
			}
			return nil
		})
		n.Put("t", "k", "v")
	})
}

// TestNode_WaitsSeldom ensures that such a client hardly waits if its node gets the leader's entries but
// cannot reach the leader, and that its updates are made soon after the node can.
func TestNode_WaitsSeldom(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, func(cfg *cluster.Config) {
			if cfg.Name == "n1" {
				links.Join(cfg)
			}
		})
		n := c.Nodes[0]
		c.Eventually("n2 leads", func() error { return n.TransferLeader(context.Background(), "n2") })
		n.Create("t")
		links.Block(c.Nodes[1].Config.Bind)
		const limit, during = 100 * time.Millisecond, 4 * time.Second
		if waited := single(t, n, limit, during); waited < limit || waited > during/4 {
			t.Errorf("it waited for %v of %v", waited, during)
		}
		links.Heal()
		c.Eventually("an update is made", func() error { return n.TryPut("t", "k", "v", n.WriteWithin(limit)) })
	})
}
