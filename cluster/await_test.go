package cluster_test

import (
	"context"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/fsm"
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

// TestMembersAt_MirrorsBehind ensures that --wait-all learns of mirrors which lack a change, whether or not that change is the newest.
func TestMembersAt_MirrorsBehind(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2, func(cfg *cluster.Config) {
			cfg.AwaitMirrors = func(context.Context, *fsm.State, uint64) int { return 1 }
		})
		leader := c.Leader()
		leader.Create("t")
		earlier := leader.FSM().State().Index
		leader.Put("t", "k", "v")
		newest := leader.FSM().State().Index

		for _, index := range []uint64{newest, earlier} {
			members, err := leader.MembersAt(t.Context(), index)
			if err != nil || len(members) != 2 {
				t.Fatalf("got %+v, %v", members, err)
			}
			for _, member := range members {
				if member.MirrorsBehind != 1 {
					t.Errorf("%s has %d mirrors behind index %d of %d, want 1", member.Name, member.MirrorsBehind, index, newest)
				}
			}
		}
	})
}
