package cluster_test

// These tests damage each file of a stopped node in each way, and start the node again. The invariants are:
//
//  1. The node either serves every acknowledged write, or it refuses to start and leaves its files unchanged.
//  2. After a refusal, the advice in the message leads to a node with every acknowledged write. If no other node has the tables, the
//     saved state is complete, or says that it is not.
//  3. No lookup of an acknowledged key is answered with "not found".
//  4. The rescued state of a single node has every entry of its standby copy, and no revoked token.
//  5. A read error that ends has cost no write.

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/internal/disktest"
	"postraft/cluster/rescue"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
)

// A usedCluster is a cluster whose nodes have two snapshots each, and log entries after them.
type usedCluster struct {
	*clustertest.Cluster
	t    *testing.T
	keys []string // of all acknowledged writes to the table "t"
}

func newUsedCluster(t *testing.T, voters int) *usedCluster {
	c := &usedCluster{Cluster: clustertest.New(t, voters, clustertest.Growing), t: t}
	c.Leader().Create("t")
	for range 2 {
		c.write(c.Leader())
		c.Agree()
		for _, n := range c.Nodes {
			c.must(n.TakeSnapshot())
		}
	}
	c.write(c.Leader())
	c.Agree()
	for _, n := range c.Nodes {
		c.awaitClusterFile(n)
	}
	return c
}

func (c *usedCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// awaitClusterFile waits for the last file that a new node writes.
func (c *usedCluster) awaitClusterFile(n *clustertest.Node) {
	c.Eventually("the ID of the cluster is saved", func() error {
		_, err := os.Stat(filepath.Join(n.Config.DataDir, store.ClusterFile))
		return err
	})
}

// write adds a few keys through a node.
func (c *usedCluster) write(n *clustertest.Node) {
	for range 3 {
		key := fmt.Sprint("key", len(c.keys))
		n.Put("t", key, "value")
		c.keys = append(c.keys, key)
	}
}

// wantAllKeys waits until a node finds all keys. It fails at once if the node answers "not found".
func (c *usedCluster) wantAllKeys(n *clustertest.Node) {
	c.t.Helper()
	for _, key := range slices.Backward(c.keys) {
		c.Eventually("the node answers", func() error {
			_, found, err := n.Lookup("t", key)
			if err == nil && !found {
				c.t.Fatalf("%s does not find the acknowledged %s", n.Config.Name, key)
			}
			return err
		})
	}
}

// start starts a node, and returns its refusal, if any. It checks that a refusal changes no file.
func (c *usedCluster) start(n *clustertest.Node) error {
	c.t.Helper()
	before := testkit.FileDigests(c.t, n.Config.DataDir)
	err := tryStart(n)
	if err == nil {
		return nil
	}
	if !errors.Is(err, store.ErrDamaged) || !strings.Contains(err.Error(), "snapshot save --data-dir "+n.Config.DataDir) {
		c.t.Fatalf("%s has not started: %v", n.Config.Name, err)
	}
	if _, err := cluster.OpenRecovery(n.Config.DataDir, ""); !errors.Is(err, store.ErrDamaged) {
		c.t.Fatalf("recovery of the damaged directory: %v", err)
	}
	if after := testkit.FileDigests(c.t, n.Config.DataDir); after != before {
		c.t.Fatalf("%v: the files have changed from\n%s\nto\n%s", err, before, after)
	}
	return err
}

func (c *usedCluster) reset(n *clustertest.Node) {
	c.must(store.Dir(n.Config.DataDir).Discard("asked for"))
	n.Start()
}

// wantTruthfulSalvage ensures that the state of a stopped node has all keys, unless it says otherwise.
func (c *usedCluster) wantTruthfulSalvage(n *clustertest.Node) {
	c.t.Helper()
	stored, err := rescue.Read(n.Config.DataDir)
	c.must(err)
	for _, key := range c.keys {
		if _, found, _ := stored.State.Lookup("t", []byte(key)); !found && !stored.LacksWrites() {
			c.t.Fatalf("%s is missing from a state that claims to be complete: %+v", key, stored)
		}
	}
}

// A fileDamage is one kind of damage to one file.
type fileDamage struct {
	pattern string // relative to the data directory
	kind    testkit.Damage
	random  *rand.Rand
}

// dataFiles returns a pattern for each file of a node.
func dataFiles() []string {
	return []string{"applied", "cluster", "id", "peers", "pledge", "ready", "stable.db", "wal/*", "snapshots/*/meta.json", "snapshots/*/state.bin"}
}

// unreadable is the kind of damage with which reading a file fails.
const unreadable testkit.Damage = "unreadable"

func damageKinds() []testkit.Damage {
	return append(testkit.Damages(), unreadable)
}

// apply damages a random file that matches the pattern. It returns a function that ends the damage, or nil if that is permanent.
func (d fileDamage) apply(t *testing.T, dataDir string) (end func()) {
	paths, _ := filepath.Glob(filepath.Join(dataDir, d.pattern))
	if len(paths) == 0 {
		return nil // A single node has no file "peers".
	}
	path := paths[d.random.IntN(len(paths))]
	if d.kind == unreadable {
		return disktest.FailReads(t, path)
	}
	d.kind.Apply(t, path, d.random)
	return nil
}

// forEachDamage runs a test on a new cluster for each file and each kind of damage. The name of the subtest is its seed.
//
// "make test" has every combination for a single node, which has no other copy of its tables. For a larger cluster, it has one kind of
// damage for each file. The subtests run beside each other, but not beside the tests on the real clock; see testkit.Simulate.
func forEachDamage(t *testing.T, voters int, test func(c *usedCluster, damage fileDamage)) {
	for round := range testkit.Size(1, 10) {
		for i, pattern := range dataFiles() {
			for j, kind := range damageKinds() {
				t.Run(fmt.Sprint(strings.ReplaceAll(pattern, "/*", ""), " ", kind, " ", round), func(t *testing.T) {
					if voters > 1 && j != (i+voters)%len(damageKinds()) {
						testkit.Long(t)
					}
					t.Parallel()
					random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(t.Name()))), 0))
					testkit.Simulate(t, func(t *testing.T) {
						test(newUsedCluster(t, voters), fileDamage{pattern: pattern, kind: kind, random: random})
					})
				})
			}
		}
	}
}

// TestDamage_CoversAllFiles ensures that dataFiles and the files of a node correspond to each other.
func TestDamage_CoversAllFiles(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := newUsedCluster(t, 2).Nodes[0]
		n.Kill()
		files := testkit.ListFiles(t, n.Config.DataDir)
		for _, pattern := range dataFiles() {
			before := len(files)
			files = slices.DeleteFunc(files, func(file string) bool {
				matches, _ := filepath.Match(pattern, file)
				return matches
			})
			if len(files) == before {
				t.Errorf("no file matches %s", pattern)
			}
		}
		if len(files) > 0 {
			t.Errorf("no test damages %q", files)
		}
	})
}

// TestDamage_OneVoter ensures that a single node loses nothing that is still readable.
func TestDamage_OneVoter(t *testing.T) {
	forEachDamage(t, 1, func(c *usedCluster, damage fileDamage) {
		n := c.Nodes[0]
		onStandby := c.stopWithStandby(n)
		endDamage := damage.apply(c.t, n.Config.DataDir)
		if c.start(n) != nil {
			c.wantRescued(n, onStandby)
			if endDamage == nil {
				return
			}
			endDamage()
			n.Start()
		}
		c.wantAllKeys(n)
		c.write(n)
	})
}

// TestDamage_TwoVoters ensures that one of two voters never repairs itself, even while the other one still believes that it leads.
func TestDamage_TwoVoters(t *testing.T) {
	forEachDamage(t, 2, func(c *usedCluster, damage fileDamage) {
		c.damageFollowers(damage)
	})
}

// TestDamage_TwoOfThree ensures that two damaged nodes of three lose nothing.
func TestDamage_TwoOfThree(t *testing.T) {
	testkit.Long(t)
	forEachDamage(t, 3, func(c *usedCluster, damage fileDamage) {
		c.damageFollowers(damage)
	})
}

// damageFollowers damages all nodes but the leader at once, and follows the advice of those that refuse to start.
func (c *usedCluster) damageFollowers(damage fileDamage) {
	survivor, followers := c.Leader(), c.Followers()
	firstID := followers[0].Status().ID
	for _, n := range followers {
		n.Kill()
		damage.apply(c.t, n.Config.DataDir)
	}
	var stopped []*clustertest.Node
	for _, n := range followers {
		if c.start(n) != nil {
			stopped = append(stopped, n)
		} else if n == followers[0] && n.Status().ID != firstID {
			c.t.Fatal("a node has repaired itself although the others had no quorum")
		}
	}

	if len(stopped) == len(followers) {
		survivor.Kill()
		recoverAlone(c.t, survivor)
	}
	for _, n := range stopped {
		c.wantTruthfulSalvage(n)
		c.reset(n)
	}
	for _, n := range c.Nodes {
		c.wantAllKeys(n)
	}
	c.write(followers[0])
}

// TestDamage_ThreeVoters ensures that one node of three needs no operator, unless it has lost its ID.
func TestDamage_ThreeVoters(t *testing.T) {
	forEachDamage(t, 3, func(c *usedCluster, damage fileDamage) {
		n := c.Nodes[damage.random.IntN(3)]
		n.Kill()
		damage.apply(c.t, n.Config.DataDir)
		if err := c.start(n); err != nil {
			if damage.pattern != store.IDFile {
				c.t.Fatal(err)
			}
			c.reset(n)
		}
		c.wantAllKeys(n)
		c.write(n)
	})
}

// TestDamage_Clone ensures that a damaged copy of a node never evicts its original, whether that is running or not.
func TestDamage_Clone(t *testing.T) {
	testkit.Long(t)
	forEachDamage(t, 3, func(c *usedCluster, damage fileDamage) {
		original := c.Followers()[0]
		id := original.Status().ID
		clone := c.stopAndClone(original)
		damage.apply(c.t, clone.Config.DataDir)
		isRunning := damage.random.IntN(2) == 0
		if isRunning {
			original.Start()
			original.WaitReady()
		}
		if c.start(clone) == nil && clone.Status().ID != id {
			c.t.Error("the clone has repaired itself")
		}
		clone.Kill()
		if !isRunning {
			original.Start()
		}
		c.wantAllKeys(original)
		c.wantVoter(id)
	})
}

// stopAndClone returns a stopped node at another address, with a copy of the original's data directory.
func (c *usedCluster) stopAndClone(original *clustertest.Node) *clustertest.Node {
	original.Kill()
	clone := *original
	clone.Config.DataDir = c.TempDir()
	clone.Config.Bind = c.FreePort()
	clone.Config.Gossip = c.FreePort()
	c.must(os.CopyFS(clone.Config.DataDir, os.DirFS(original.Config.DataDir)))
	return &clone
}

func (c *usedCluster) wantVoter(id string) {
	c.t.Helper()
	if voters := c.Leader().Status().VoterIDs; !slices.Contains(voters, id) {
		c.t.Errorf("%s is not among the voters %v", id, voters)
	}
}

// TestDamage_AfterRecovery ensures that a recovered node never returns to its previous cluster, which lacks its newest writes.
func TestDamage_AfterRecovery(t *testing.T) {
	testkit.Long(t)
	forEachDamage(t, 3, func(c *usedCluster, damage fileDamage) {
		n := c.Followers()[0]
		n.Kill()
		recoverAlone(c.t, n)
		c.write(n)
		c.awaitClusterFile(n)
		n.Kill()
		damage.apply(c.t, n.Config.DataDir)
		if c.start(n) != nil {
			c.wantTruthfulSalvage(n)
			return
		}
		c.wantAllKeys(n)
	})
}
