package cluster_test

import (
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/testkit"
)

// TestMembersAt_SilentMember ensures that a member which has just stopped answering counts as alive and lagging, so that --wait-all
// waits for it. The list must arrive within the two seconds that the command allows.
func TestMembersAt_SilentMember(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var links network
		c := clustertest.New(t, 3, links.Join)
		c.Agree()
		leader := c.Leader()
		silent := c.Followers()[0]
		links.Block(silent.Config.Bind)
		leader.Create("t")
		index := leader.FSM().State().Index

		began := time.Now()
		members, err := leader.MembersAt(t.Context(), index)
		if took := time.Since(began); err != nil || len(members) != 3 || took >= 2*time.Second {
			t.Fatalf("got %+v, %v after %v", members, err, took)
		}
		for _, member := range members {
			isLagging := member.AppliedIndex < index
			if member.Alive != cluster.Alive || isLagging != (member.Name == silent.Config.Name) {
				t.Errorf("%s is silent at index %d, and the list has %+v", silent.Config.Name, index, member)
			}
		}
	})
}
