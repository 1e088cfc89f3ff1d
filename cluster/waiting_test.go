package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/cluster/nodestatus"
	"postraft/cluster/trust"
	"postraft/dict/base/testkit"
)

func withoutJoin(cfg *cluster.Config) {
	cfg.Join = nil
}

// awaitReason waits until a node gives a certain reason for having no cluster.
func awaitReason(c *clustertest.Cluster, n *clustertest.Node, want string) {
	c.Eventually("the node says "+want, func() error {
		if got := n.Status().Waiting.String(); !strings.Contains(got, want) {
			return fmt.Errorf("it says %q", got)
		}
		return nil
	})
}

// TestWaiting_NewNodes ensures that nodes which cannot form a cluster name the missing step.
func TestWaiting_NewNodes(t *testing.T) {
	for _, test := range []struct {
		expects []int // the BootstrapExpect of each node
		want    string
	}{
		{expects: []int{0}, want: "--bootstrap-expect 1"},
		{expects: []int{0, 0}, want: "2 agents have found each other"},
		{expects: []int{3, 0, 3}, want: "needs 3 agents with --bootstrap-expect 3, and has found n1, n3; start the others"},
		{expects: []int{3, 2, 3}, want: "2 on n2, but 3 on n1 and n3"},
	} {
		t.Run(fmt.Sprint(test.expects), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				c := clustertest.New(t, 0)
				for _, expect := range test.expects {
					c.Add(func(cfg *cluster.Config) { cfg.BootstrapExpect = expect })
				}
				for _, n := range c.Nodes {
					awaitReason(c, n, test.want)
				}
			})
		})
	}
}

// TestWaiting_ExistingCluster ensures that a node which has found a cluster is not advised to form another.
func TestWaiting_ExistingCluster(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		c.Nodes[1].Kill()
		c.Nodes[0].Kill()
		c.Nodes[0].Start()
		n := c.Add()
		awaitReason(c, n, "found the cluster of n1")

		c.Nodes[1].Start()
		n.WaitReady()
		if waiting := n.Status().Waiting; waiting != (nodestatus.Condition{}) {
			t.Errorf("a member is waiting: %v", waiting)
		}
	})
}

// TestWaiting_TwoClusters ensures that a node which a second cluster keeps out soon names both, and gives up only an empty one.
// The leader stops reporting two clusters once the other has gone.
func TestWaiting_TwoClusters(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1, clustertest.Growing)
		first := c.Nodes[0]
		first.Create("t")
		first.Put("t", "key", "value")
		other := c.Add(withoutJoin, func(cfg *cluster.Config) { cfg.BootstrapExpect = 1 })
		other.WaitReady()
		other.Create("t")
		if err := other.Join(t.Context(), []string{first.Status().Gossip}); !errors.Is(err, clustererr.ErrRefused) {
			t.Fatalf("the join of the second cluster: %v", err)
		}

		start := time.Now()
		n := c.Add(func(cfg *cluster.Config) { cfg.BootstrapExpect = 0 })
		awaitReason(c, n, "that of n1 has 1 table with 1 entry")
		if took := time.Since(start); took >= 10*time.Second {
			t.Errorf("the reason has taken %v, which exceeds the default timeout of postraft join", took)
		}
		awaitReason(c, n, "stop all agents of the empty cluster of n2")
		c.Eventually("both leaders give that advice", func() error {
			for _, leader := range []*clustertest.Node{first, other} {
				if fault := leader.Status().Faults[n.ID()]; !strings.Contains(fault, "the empty cluster of n2") {
					return fmt.Errorf("%s says %q", leader.Name(), fault)
				}
			}
			return nil
		})
		other.Put("t", "key", "value")
		awaitReason(c, n, "decide which to keep")

		if !first.ReportsTwoClusters() {
			t.Error("the leader does not report the second cluster")
		}

		other.Kill()
		n.WaitReady()
		c.Eventually("the leader stops reporting the second cluster", func() error {
			if first.ReportsTwoClusters() {
				return errors.New("it still does")
			}
			return nil
		})
	})
}

// TestJoin_RaftAddress ensures that the address in the list of members can be joined, and that this raises no alarm there.
func TestJoin_RaftAddress(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1, clustertest.Growing)
		member := c.Nodes[0]
		listed := []string{member.Status().Address}

		c.Add(func(cfg *cluster.Config) { cfg.Join = listed }).WaitReady()
		n := c.Add(withoutJoin)
		if err := n.Join(t.Context(), listed); err != nil {
			t.Fatal(err)
		}
		n.WaitReady()
		if count := member.Status().Strangers.Count; count != 0 {
			t.Errorf("the member has rejected %d connections", count)
		}

		outsider := c.Add(withoutJoin, func(cfg *cluster.Config) { cfg.Secrets = trust.Secrets{trust.NewSecret()} })
		if err := outsider.Join(t.Context(), listed); err == nil || !strings.Contains(err.Error(), "secret") {
			t.Errorf("a join with another secret: %v", err)
		}
		c.Eventually("the member reports the wrong secret", func() error {
			if member.Status().Strangers.Count == 0 {
				return errors.New("it has rejected no connection")
			}
			return nil
		})
	})
}

// TestJoin_AllRenumbered ensures that a cluster whose nodes all have new addresses works again after a join.
func TestJoin_AllRenumbered(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		for _, n := range c.Nodes {
			n.Kill()
		}
		for _, n := range c.Nodes {
			n.Config.Bind = c.FreePort()
			n.Config.Gossip = c.FreePort()
			n.Start()
		}
		for _, n := range c.Nodes[1:] {
			if err := n.Join(t.Context(), []string{c.Nodes[0].Config.Gossip}); err != nil {
				t.Fatal(err)
			}
		}
		c.Leader().Put("t", "key", "value")
		c.Agree()
	})
}

// TestStatus_AgreesWithMembers ensures that the status counts a member as failed as soon as the list of members does.
func TestStatus_AgreesWithMembers(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader := c.Leader()
		victim := c.Followers()[0]
		victim.Kill()
		c.Eventually("the list has a failed member", func() error {
			members, err := leader.Members(t.Context())
			if !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Alive == cluster.Failed }) {
				return fmt.Errorf("members: %v, %v", members, err)
			}
			return nil
		})
		if failed := leader.Status().Failed; !slices.Contains(failed, victim.Name()) {
			t.Errorf("the status has the failed members %v", failed)
		}
	})
}
