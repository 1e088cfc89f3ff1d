package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
)

// newPatient is clustertest.New for a busy machine: it elects no other leader.
func newPatient(t *testing.T, n int) *clustertest.Cluster {
	t.Helper()
	return clustertest.New(t, n, func(cfg *cluster.Config) {
		cfg.HeartbeatTimeout = 2 * time.Second
	})
}

// setSecrets gives all nodes these secrets, also for their next start.
func setSecrets(t *testing.T, c *clustertest.Cluster, secrets ...string) {
	t.Helper()
	for _, n := range c.Nodes {
		n.Config.Secrets = secrets
		if err := n.SetSecrets(secrets); err != nil {
			t.Fatal(err)
		}
	}
}

// A load writes through all nodes of a cluster until it is stopped, and counts.
type load struct {
	done, failed atomic.Int64
	first        atomic.Pointer[error]
	stop         context.CancelFunc
	writers      sync.WaitGroup
}

func startLoad(t *testing.T, c *clustertest.Cluster) *load {
	t.Helper()
	c.Leader().Create("t")
	ctx, stop := context.WithCancel(t.Context())
	l := &load{stop: stop}
	for _, n := range c.Nodes {
		l.writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if err := n.TryPut("t", fmt.Sprint(n.Config.Name, i%100), fmt.Sprint(i), testkit.Patience); err != nil {
					l.failed.Add(1)
					l.first.CompareAndSwap(nil, &err)
				}
				l.done.Add(1)
			}
		})
	}
	t.Cleanup(func() { stop(); l.writers.Wait() })
	return l
}

// more waits until every writer has certainly written again.
func (l *load) more(c *clustertest.Cluster) {
	from := l.done.Load()
	c.Eventually("writes go on", func() error {
		if n := l.done.Load(); n < from+100 {
			return fmt.Errorf("%d more", n-from)
		}
		return nil
	})
}

// end stops the writers and fails the test if a write failed.
func (l *load) end(t *testing.T) {
	t.Helper()
	l.stop()
	l.writers.Wait()
	if n := l.failed.Load(); n > 0 {
		t.Errorf("%d of %d writes failed, the first: %v", n, l.done.Load(), *l.first.Load())
	}
}

// TestNode_KeyRotation replaces the secret of a cluster under load: no write fails, nobody calls an election,
// and who has the old secret only is a stranger at the end.
func TestNode_KeyRotation(t *testing.T) {
	t.Parallel()
	c := newPatient(t, 3)
	ctx := t.Context()
	n1 := c.Nodes[0]
	old, next := c.Secret, trust.NewSecret()
	l := startLoad(t, c)
	l.more(c)
	term := c.Leader().Status().Term

	for _, secrets := range []trust.Secrets{{old, next}, {next, old}, {next}} {
		setSecrets(t, c, secrets...)
		l.more(c)
	}
	l.end(t)
	if s := c.Leader().Status(); s.Term != term {
		t.Errorf("term %d, at first %d", s.Term, term)
	}

	stranger := c.Add(func(cfg *cluster.Config) { cfg.Secrets = trust.Secrets{old} })
	short, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if err := stranger.Join(short, []string{n1.Config.Gossip}); err == nil {
		t.Error("the old secret joins")
	}
	if members, _ := n1.Members(ctx); len(members) != 3 {
		t.Errorf("members: %+v", members)
	}
	stranger.Kill()
	restarted := c.Nodes[1]
	restarted.Kill()
	restarted.Start()
	restarted.WaitReady()
	restarted.Put("t", "after", "v")
	if w := c.Add(func(cfg *cluster.Config) { cfg.Secrets = trust.Secrets{next} }); w != nil {
		w.WaitReady()
		w.Want("t", "after", "v")
	}
}

// TestNode_KeyRemovalThenHandOver ensures that raft's idle connections, which a removal has closed, cost nothing.
func TestNode_KeyRemovalThenHandOver(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newPatient(t, 3)
		ctx := t.Context()
		n1 := c.Nodes[0]
		inUse := c.Secret
		for range 3 {
			next := trust.NewSecret()
			setSecrets(t, c, inUse, next)
			setSecrets(t, c, next, inUse)
			leader := c.Leader()
			to := c.Followers()[0].Config.Name
			setSecrets(t, c, next)
			inUse = next
			if err := leader.TransferLeader(ctx, to); err != nil {
				t.Errorf("hand over after the removal: %v", err)
			}
			c.Eventually("the other node leads", func() error {
				if s := n1.Status(); s.Leader != to {
					return fmt.Errorf("%s leads", s.Leader)
				}
				return nil
			})
		}
	})
}
