package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
)

// recoverAlone makes a stopped node a cluster of its own and starts it.
func recoverAlone(t *testing.T, n *clustertest.Node) {
	t.Helper()
	r, err := cluster.OpenRecovery(n.Config.DataDir, n.Config.Name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Run(); err != nil {
		t.Fatal(err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	n.Start()
	n.WaitReady()
}

// warnsOf returns a check that the status of a node names others as another cluster.
func warnsOf(n *clustertest.Node, others ...string) func() error {
	return func() error {
		s := n.Status()
		if strings.Contains(strings.Join(s.Warnings, "\n"),
			"another cluster with the same secret is running on "+strings.Join(others, ", ")+" ") {
			return nil
		}
		return fmt.Errorf("%s: state %s, voters %v, warnings %q", s.Name, s.State, s.Voters, s.Warnings)
	}
}

// TestRecovery_LostServersReturn ensures that a recovered node keeps what was written to it when the servers that were given
// up for lost run again with their old disks, and that each of the three says that there are two clusters.
func TestRecovery_LostServersReturn(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.Leader().Create("t")
		c.Agree()
		for _, n := range c.Nodes {
			n.Kill()
		}
		recovered, old := c.Nodes[0], c.Nodes[1:]
		recoverAlone(t, recovered)
		for i := range 20 {
			recovered.Put("t", fmt.Sprint(i), "v")
		}
		term := recovered.Status().Term
		for _, n := range old {
			n.Start()
		}
		c.Eventually("the recovered node warns", warnsOf(recovered, "n2", "n3"))
		for _, n := range old {
			c.Eventually("the old servers warn", warnsOf(n, "n1"))
		}
		for node, advice := range map[*clustertest.Node]string{
			recovered: "this cluster has 1 table with 20 entries, and that one has 1 table with 0 entries; keep this node's data",
			old[0]:    "to join it, stop all agents of this cluster",
		} {
			if warnings := strings.Join(node.Status().Warnings, "\n"); !strings.Contains(warnings, advice) {
				t.Errorf("the warnings %q lack %q", warnings, advice)
			}
		}
		old[0].Put("t", "old", "v") // they have two of three votes
		if members, err := recovered.Members(t.Context()); err != nil || len(members) != 1 {
			t.Errorf("members of the recovered node: %+v, %v", members, err)
		}
		if err := old[0].Remove(t.Context(), "n1"); err != nil { // their leader tells n1 so, at the address of the recovered node
			t.Fatal(err)
		}
		for i := range 20 {
			recovered.Put("t", fmt.Sprint("more", i), "v")
			recovered.Want("t", fmt.Sprint(i), "v")
		}
		if s := recovered.Status(); s.State != "leader" || s.Term != term || len(s.Voters) != 1 {
			t.Errorf("the recovered node is %s in term %d, was the leader in term %d; voters %v", s.State, s.Term, term, s.Voters)
		}
	})
}

// TestRecovery_Two ensures that two survivors that were both recovered say so.
func TestRecovery_Two(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		for _, n := range c.Nodes {
			n.Kill()
		}
		for _, n := range c.Nodes {
			recoverAlone(t, n)
		}
		c.Eventually("the first warns", warnsOf(c.Nodes[0], "n2"))
		c.Eventually("the second warns", warnsOf(c.Nodes[1], "n1"))
	})
}

// TestRecovery_Killed ensures that a node whose recovery was killed continues, as the old server or as the new one.
func TestRecovery_Killed(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		n.Create("t")
		before := n.Status().ID
		n.Kill()
		write := func(file, id string) {
			t.Helper()
			if err := os.WriteFile(filepath.Join(n.Config.DataDir, file), []byte(id+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		want := func(id string) {
			t.Helper()
			n.Start()
			n.WaitReady()
			n.Put("t", "k", "v")
			if got := n.Status().ID; got != id {
				t.Errorf("it is %s, want %s", got, id)
			}
			n.Kill()
		}
		write("id.recovered", "n1/new") // killed before raft's state was changed
		want(before)
		recoverAlone(t, n)
		after := n.Status().ID
		if after == before {
			t.Error("the recovered node is the old server")
		}
		n.Kill()
		write("id", before) // killed behind that
		write("id.recovered", after)
		want(after)
	})
}
