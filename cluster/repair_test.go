package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/internal/snapdir"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
)

// stopAndDamage stops a node, and truncates its vote file.
func (c *usedCluster) stopAndDamage(n *clustertest.Node) {
	n.Kill()
	c.must(os.Truncate(filepath.Join(n.Config.DataDir, store.VoteFile), 8192))
}

func (c *usedCluster) wantRefusal(n *clustertest.Node, reason string) {
	c.t.Helper()
	if err := c.start(n); err == nil || !strings.Contains(err.Error(), reason) {
		n.Kill()
		c.t.Fatalf("got %v, want a refusal with %q", err, reason)
	}
}

// TestRepair ensures that a damaged node loses its vote, returns under a new ID, and reports the repair even after a restart.
func TestRepair(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newUsedCluster(t, 3)
		n := c.Leader()
		oldID := n.Status().ID
		c.stopAndDamage(n)
		n.Start()
		if voters := c.Leader().Status().VoterIDs; slices.Contains(voters, oldID) || n.Status().ID == oldID {
			t.Fatalf("the node is %s and the voters are %v, although %s has lost its votes", n.Status().ID, voters, oldID)
		}
		c.wantAllKeys(n)
		c.Eventually("the node votes again", func() error {
			if status := n.Status(); status.Role != cluster.RoleVoter || len(status.Voters) != 3 {
				return fmt.Errorf("the voters are %v", status.VoterIDs)
			}
			return nil
		})

		n.Kill()
		n.Start()
		if got := troubles(n); !strings.Contains(got, "stable.db is damaged") {
			t.Errorf("the status does not report the repair: %s", got)
		}
	})
}

// TestRepair_Clone ensures that the leader does not demote a node because a copy of that node is damaged.
func TestRepair_Clone(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newUsedCluster(t, 3)
		original := c.Followers()[0]
		clone := c.stopAndClone(original)
		c.stopAndDamage(clone)
		c.wantRefusal(clone, "cannot reach it there")
		original.Start()
		c.wantRefusal(clone, "this data directory is a copy")
		c.wantVoter(original.Status().ID)
	})
}

// TestRepair_AfterRecovery ensures that the cluster which a recovery has left behind does not repair the recovered node.
func TestRepair_AfterRecovery(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newUsedCluster(t, 3)
		n := c.Nodes[2]
		n.Kill()
		recoverAlone(t, n)
		c.stopAndDamage(n)
		c.wantRefusal(n, "do not list its ID")
	})
}

// TestRepair_NextStart ensures that a node which has found no quorum tries again at its next start.
func TestRepair_NextStart(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newUsedCluster(t, 3)
		followers := c.Followers()
		down, damaged := followers[0], followers[1]
		down.Kill()
		c.stopAndDamage(damaged)
		c.wantRefusal(damaged, "no quorum")
		down.Start()
		damaged.Start()
		c.wantAllKeys(damaged)
	})
}

// TestNode_DamagedSnapshotOfLeader ensures that a node can join although the disk has damaged the snapshot of the running leader.
func TestNode_DamagedSnapshotOfLeader(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for _, file := range []string{"meta.json", "state.bin"} {
		for _, damage := range testkit.Damages() {
			t.Run(fmt.Sprint(file, " ", damage), func(t *testing.T) {
				joinWithDamagedSnapshot(t, func(t *testing.T, snapshot snapdir.Snapshot) {
					damage.Apply(t, filepath.Join(snapshot.Path, file), random)
				})
			})
		}
	}
	t.Run("higher index", func(t *testing.T) {
		joinWithDamagedSnapshot(t, func(t *testing.T, snapshot snapdir.Snapshot) {
			path := filepath.Join(snapshot.Path, "meta.json")
			text, err := os.ReadFile(path)
			changed := strings.Replace(string(text), fmt.Sprint(`"Index":`, snapshot.Index), fmt.Sprint(`"Index":`, snapshot.Index+5), 1)
			if err := errors.Join(err, os.WriteFile(path, []byte(changed), 0)); err != nil {
				t.Fatal(err)
			}
		})
	})
}

func joinWithDamagedSnapshot(t *testing.T, damage func(*testing.T, snapdir.Snapshot)) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newUsedCluster(t, 1)
		leader := c.Nodes[0]
		leader.Kill()
		recoverAlone(t, leader) // This empties the log, so that a new node needs the snapshot.
		c.write(leader)
		snapshots, err := snapdir.List(store.Dir(leader.Config.DataDir))
		c.must(err)
		damage(t, snapshots[0])
		c.wantAllKeys(c.Add())
	})
}

// TestNode_DamagedLogWhileRunning ensures that a sole voter which reads a damaged entry keeps the writes that it has in memory.
func TestNode_DamagedLogWhileRunning(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newUsedCluster(t, 1)
		n := c.Nodes[0]
		logDir := filepath.Join(n.Config.DataDir, store.LogDir)
		segment, err := os.OpenFile(filepath.Join(logDir, testkit.ListFiles(t, logDir)[0]), os.O_WRONLY, 0)
		c.must(err)
		content, err := os.ReadFile(segment.Name())
		c.must(err)
		_, err = segment.WriteAt([]byte("?"), int64(bytes.Index(content, []byte(c.keys[len(c.keys)-2]))))
		c.must(errors.Join(err, segment.Close()))

		c.Add() // The leader reads its log for the new node.
		c.Eventually("the node asks for a restart", func() error {
			if err := n.Err(); !errors.Is(err, cluster.ErrRestart) {
				return fmt.Errorf("its error is %v", err)
			}
			return nil
		})
		stored, err := cluster.ReadStoredState(n.Config.DataDir)
		if err != nil || stored.LacksWrites() {
			t.Fatalf("%+v, %v", stored, err)
		}
		c.wantTruthfulSalvage(n)
	})
}

// TestNode_TwoVotersDiffer ensures that both of two voters report a difference between their tables, and that the advice resolves it.
func TestNode_TwoVotersDiffer(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2, func(cfg *cluster.Config) { cfg.CheckEvery = time.Second })
		good, bad := c.Nodes[0], c.Nodes[1]
		good.Create("t")
		good.Put("t", "k", "right")
		good.Put("t", "last", "v")
		c.Agree()
		bad.Kill()
		corruptEntry(t, bad.Config, "k")
		bad.Start()
		for _, n := range c.Nodes {
			c.Eventually("the status reports the difference", func() error {
				if got := troubles(n); !strings.Contains(got, "differ at index") {
					return errors.New(got)
				}
				return nil
			})
		}

		if err := bad.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		bad.Kill()
		if err := store.Dir(bad.Config.DataDir).Discard("asked for"); err != nil {
			t.Fatal(err)
		}
		bad.Start()
		c.Agree()
		bad.Want("t", "k", "right")
		c.Eventually("the report ends", func() error {
			if got := troubles(good); got != "" {
				return errors.New(got)
			}
			return nil
		})
	})
}
