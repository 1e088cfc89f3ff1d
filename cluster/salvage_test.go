package cluster_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/cluster/rescue"
	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/standby"
)

// stopWithStandby creates and revokes a token, saves a standby copy as an agent would, and stops the node after further writes. It returns
// the keys in the copy.
func (c *usedCluster) stopWithStandby(n *clustertest.Node) (onStandby []string) {
	n.Create(dict.TokenTable)
	n.Put(dict.TokenTable, "revoked", "secret")
	c.write(n)
	_, err := n.Write(c.t.Context(), fsm.Op{Kind: fsm.OpDelete, Table: dict.TokenTable, Key: []byte("revoked")})
	c.must(err)
	c.write(n)

	saved := standby.Copy{State: standby.Select(n.FSM().State(), func(string) bool { return false }), Confirmed: time.Now()}
	c.must(saved.Save(n.Config.DataDir))
	onStandby = slices.Clone(c.keys)
	c.write(n)
	n.Kill()
	return onStandby
}

// wantRescued ensures that a stopped node yields the keys of its standby copy, and that the copy brings no revoked token with it.
func (c *usedCluster) wantRescued(n *clustertest.Node, onStandby []string) {
	c.t.Helper()
	c.wantTruthfulSalvage(n)
	stored, err := rescue.Read(n.Config.DataDir)
	c.must(err)
	for _, key := range onStandby {
		if _, found, _ := stored.State.Lookup("t", []byte(key)); !found {
			c.t.Fatalf("the standby has %s, but the rescued state does not: %+v", key, stored)
		}
	}
	if _, found, _ := stored.State.Lookup(dict.TokenTable, []byte("revoked")); found {
		c.t.Fatalf("the rescued state has the revoked token: %+v", stored)
	}
}

// TestDamage_WithoutSnapshots ensures that a node which has no Raft snapshot yet loses nothing that its standby copy has.
func TestDamage_WithoutSnapshots(t *testing.T) {
	for seed := range testkit.Size(3, 30) {
		for _, kind := range damageKinds() {
			t.Run(fmt.Sprint(kind, " ", seed), func(t *testing.T) {
				if seed > 0 {
					testkit.Long(t)
				}
				testkit.Simulate(t, func(t *testing.T) {
					c := newUsedCluster(t, 1)
					n := c.Nodes[0]
					onStandby := c.stopWithStandby(n)
					c.must(os.RemoveAll(store.Dir(n.Config.DataDir).Path(store.SnapshotDir)))
					damage := fileDamage{pattern: "wal/*", kind: kind, random: rand.New(rand.NewPCG(uint64(seed), 0))}
					damage.apply(t, n.Config.DataDir)
					c.wantRescued(n, onStandby)
				})
			})
		}
	}
}
