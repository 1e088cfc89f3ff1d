package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
)

// neverMissing looks a key up, which was written while the node was down, until it is found. As long as the node hears
// a leader, or may still hear one, "not found" is wrong.
func neverMissing(t *testing.T, n *clustertest.Node, mayMiss func() bool) {
	t.Helper()
	deadline := time.Now().Add(testkit.LongPatience)
	for ; ; time.Sleep(time.Millisecond) {
		excused := mayMiss()
		_, found, err := n.Lookup("t", "new")
		switch {
		case found:
			return
		case err == nil && !excused:
			t.Fatalf("%s says that a key is not found which was written while it was away: %+v", n.Config.Name, n.Status())
		case err != nil && !errors.Is(err, dict.ErrRetry):
			t.Fatal(err)
		case time.Now().After(deadline):
			t.Fatalf("not found after %v: %v", testkit.LongPatience, err)
		}
	}
}

// TestNode_StartsBehind ensures that a node which was down answers nothing before it has caught up, also where the leader
// has just fallen silent and another one is elected meanwhile.
func TestNode_StartsBehind(t *testing.T) {
	for name, silent := range map[string]bool{"leader there": false, "leader silent": true} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				var links network
				c := clustertest.New(t, 3, links.Join)
				c.Leader().Create("t")
				c.Agree()
				back := c.Followers()[0]
				back.Kill()
				leader := c.Leader()
				for i := range 200 {
					leader.Put("t", fmt.Sprint(i), strings.Repeat("v", 10_000))
				}
				leader.Put("t", "new", "v")
				c.Agree()
				if silent {
					links.Part(leader)
				}
				back.Start()
				neverMissing(t, back, func() bool { return false })
			})
		})
	}
}

// TestNode_SlowLink ensures that a node catches up by a link on which the entries that it lacks take longer than one message
// may.
func TestNode_SlowLink(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Agree()
		back := c.Followers()[0]
		back.Kill()
		leader := c.Leader()
		for i := range 60 {
			leader.Put("t", fmt.Sprint(i), strings.Repeat("v", 240_000))
		}
		links.Slow(1_300_000) // 11 s for all, and a message has 10 s
		back.Start()
		leader.Put("t", "new", "v")
		neverMissing(t, back, func() bool { return false })
	})
}

// TestNode_HealedPartition ensures that a node which was cut off for a while keeps answering as long as it has no leader,
// and answers nothing from the moment that it hears one until it has caught up.
func TestNode_HealedPartition(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.JoinWithUDP)
		c.Leader().Create("t")
		c.Leader().Put("t", "old", "v")
		c.Agree()
		cut := c.Followers()[0]
		links.Part(cut)
		leader := c.Leader()
		for i := range 200 {
			leader.Put("t", fmt.Sprint(i), strings.Repeat("v", 10_000))
		}
		leader.Put("t", "new", "v")
		c.Eventually("it has heard no leader for 5 s", func() error {
			cut.Want("t", "old", "v")
			if silence := cut.Status().Staleness; silence < 5*time.Second {
				return fmt.Errorf("for %v", silence)
			}
			return nil
		})
		links.Heal()
		neverMissing(t, cut, func() bool { return cut.Status().Leader == "" })
	})
}

// TestNode_SlowFollower ensures that a follower whose link is too slow for the entries soon stops to say "not found", although it
// hears the leader all the time.
func TestNode_SlowFollower(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Leader().Create("t")
		c.Agree()
		leader, slow := c.Leader(), c.Followers()[0]
		links.Slow(500_000, slow.Config.Bind)
		for i := range 20 { // 10 s
			leader.Put("t", fmt.Sprint(i), strings.Repeat("v", 240_000))
		}
		leader.Put("t", "new", "v")
		written := time.Now()
		neverMissing(t, slow, func() bool { return time.Since(written) < 6*time.Second })
	})
}
