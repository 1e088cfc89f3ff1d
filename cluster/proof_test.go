package cluster_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// readyWithin starts a node again, and ensures that it answers lookups before long.
func readyWithin(t *testing.T, n *clustertest.Node, limit time.Duration) {
	t.Helper()
	n.Start()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	if err := n.Node.WaitReady(ctx); err != nil {
		t.Errorf("%s is not ready after %v: %v", n.Config.Name, limit, err)
	}
}

// TestNode_SlowDisks ensures that a restarted node becomes ready although all disks are slow and the tables change all the time.
func TestNode_SlowDisks(t *testing.T) {
	t.Parallel()
	c, disks := onFaultyDisks(t, 3)
	c.Leader().Create("t")
	c.Agree()
	back := c.Followers()[0]
	for _, d := range disks {
		d.Slow(700 * time.Millisecond)
	}
	writing, stop := context.WithCancel(t.Context())
	writer, stopped := c.Leader(), make(chan struct{})
	go func() { // the test waits for it below
		defer close(stopped)
		for i := 0; writing.Err() == nil; i++ {
			writer.TryPut("t", fmt.Sprint(i), "v", time.Minute)
		}
	}()
	back.Kill()
	readyWithin(t, back, 10*time.Second)
	stop()
	<-stopped
}

// TestNode_OneWay ensures that a restarted node becomes ready although a firewall blocks its way to the leader's port.
func TestNode_OneWay(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Agree()
		back := c.Followers()[0]
		back.Kill()
		c.Leader().Put("t", "new", "v")
		links.Block(c.Leader().Config.Bind)
		readyWithin(t, back, 5*time.Second)
		back.Want("t", "new", "v")
	})
}

// TestNode_Suspended ensures that a node whose clock stood still, as in a virtual machine that was suspended, answers nothing before
// the leader has proved again that its tables are current.
func TestNode_Suspended(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Agree()
		n := c.Followers()[0]
		links.Part(n)
		n.Want("t", "k", "")
		n.Suspend(10 * time.Second)
		if _, found, err := n.Lookup("t", "k"); err == nil {
			t.Errorf("it answers at once: %v", found)
		}
		links.Heal()
		n.WaitReady()
	})
}

// TestNode_OtherRun ensures that a proof for a former run of a node proves nothing to this one.
func TestNode_OtherRun(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Agree()
		n := c.Followers()[0]
		previousRun := n.RunNumber()
		n.Kill()
		c.Leader().Put("t", "new", "v")
		links.Part(n)
		n.Start()
		time.Sleep(time.Second) // The simulated clock has stood still, and no proof counts for the very moment of the start.

		n.ReceiveProof(previousRun)
		if _, found, err := n.Lookup("t", "new"); err == nil {
			t.Errorf("it answers after a proof for its previous run: %v", found)
		}

		// The same proof counts for this run, so nothing but the run has made the node ignore it.
		n.ReceiveProof(n.RunNumber())
		n.Want("t", "new", "")
	})
}

// TestNode_Untold ensures that a node to which the leader proves nothing asks it and keeps answering.
func TestNode_Untold(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		c.Agree()
		n := c.Followers()[0]
		n.Forget()
		for end := time.Now().Add(8 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			n.Want("t", "k", "")
		}
	})
}

// TestNode_SilentHosts ensures that hosts which do not answer delay nothing for the others.
func TestNode_SilentHosts(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 5, links.Join)
		c.Leader().Create("t")
		c.Agree()
		others := c.Followers()
		links.Block(others[0].Config.Bind, others[1].Config.Bind)
		for end := time.Now().Add(8 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			others[2].Want("t", "k", "")
			others[3].Want("t", "k", "")
		}
	})
}

// TestNode_LongWay ensures that nodes far from each other form a cluster.
func TestNode_LongWay(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		links.Delay(150 * time.Millisecond) // a round trip takes 300 ms
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Agree()
	})
}
