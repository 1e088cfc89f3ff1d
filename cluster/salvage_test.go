package cluster_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/store"
	"postraft/dict"
	"postraft/dict/testkit"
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
func (c *usedCluster) wantRescued(n *clustertest.Node, onStandby []string) *cluster.StoredState {
	c.t.Helper()
	c.wantTruthfulSalvage(n)
	stored, err := cluster.ReadStoredState(n.Config.DataDir)
	c.must(err)
	for _, key := range onStandby {
		if _, found, _ := stored.State.Lookup("t", []byte(key)); !found {
			c.t.Fatalf("the standby has %s, but the rescued state does not: %+v", key, stored)
		}
	}
	if _, found, _ := stored.State.Lookup(dict.TokenTable, []byte("revoked")); found {
		c.t.Fatalf("the rescued state has the revoked token: %+v", stored)
	}
	return stored
}

// TestReadStoredState_WithoutSnapshots ensures that a young site, whose log is its only other copy, keeps what its standby has.
func TestReadStoredState_WithoutSnapshots(t *testing.T) {
	for seed := range testkit.Size(3, 30) {
		for _, kind := range damageKinds() {
			t.Run(fmt.Sprint(kind, " ", seed), func(t *testing.T) {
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

// TestReadStoredState_ChoosesCopy ensures that the standby copy is used only if it is newer than a damaged log.
func TestReadStoredState_ChoosesCopy(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newUsedCluster(t, 1)
		n := c.Nodes[0]
		dir := store.Dir(n.Config.DataDir)
		onStandby := c.stopWithStandby(n)
		saved, err := standby.Load(string(dir))
		c.must(err)

		c.must(os.Rename(dir.Path(store.VoteFile), dir.Path("moved")))
		if stored := c.wantRescued(n, c.keys); stored.Damage == nil || stored.LacksWrites() {
			t.Errorf("with a complete log in a damaged directory: %+v", stored)
		}
		c.must(os.Rename(dir.Path("moved"), dir.Path(store.VoteFile)))

		saved.State.Index += 1000
		c.must(saved.Save(string(dir)))
		if stored := c.wantRescued(n, c.keys); stored.LacksWrites() {
			t.Errorf("with the copy of a previous cluster in an intact directory: %+v", stored)
		}

		c.must(os.RemoveAll(dir.Path(store.LogDir)))
		c.must(dir.Write(store.RejoinMark, "reset"))
		stored := c.wantRescued(n, onStandby)
		if !stored.LacksWrites() || !stored.Standby.WasRejoining || !stored.Standby.Confirmed.Equal(saved.Confirmed) {
			t.Errorf("without a log: %+v, %+v", stored, stored.Standby)
		}

		c.must(os.Truncate(standby.Path(string(dir)), 30))
		if stored := c.wantRescued(n, nil); !errors.Is(stored.StandbyErr, fsm.ErrBadSnapshot) {
			t.Errorf("with a damaged copy: %+v", stored)
		}
	})
}
