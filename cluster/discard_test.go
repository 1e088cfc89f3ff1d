package cluster_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/cluster/internal/snapdir"
	"postraft/cluster/nodestatus"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// restoreTwoFromImages returns a stopped node that alone has the value "survivor" for the key "today". The two others were restored from
// older images, and have since overwritten that key often enough to get ahead of its log.
func restoreTwoFromImages(t *testing.T) (c *clustertest.Cluster, survivor *clustertest.Node) {
	c = clustertest.New(t, 3)
	restored, survivor := c.Nodes[:2], c.Nodes[2]
	survivor.Create("t")
	images := t.TempDir()
	for _, n := range restored {
		c.Agree()
		n.Kill()
		copyDir(t, n.Config.DataDir, filepath.Join(images, n.Config.Name))
		n.Start()
	}
	survivor.Put("t", "today", "survivor")
	survivor.Kill()
	for _, n := range restored {
		n.Kill()
		setBack(t, n, filepath.Join(images, n.Config.Name))
	}

	// With a higher term than the others, the survivor could be elected and keep its tables.
	for _, n := range restored {
		n.Start()
	}
	for range 5 {
		for range 10 {
			restored[0].Put("t", "today", "others")
		}
		if err := c.Leader().TransferLeader(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
	}
	restored[0].Put("t", "today", "others")
	return c, survivor
}

// TestNode_SavesDivergedTables ensures that an outvoted node keeps its own tables in a private file, and reports it until it is gone.
func TestNode_SavesDivergedTables(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, survivor := restoreTwoFromImages(t)
		survivor.Start()
		<-survivor.Done()
		heal(t, c)
		survivor.Kill()
		survivor.Start()

		files := survivor.Status().DivergedFiles
		if len(files) != 1 {
			t.Fatalf("the status names the files %q, want one", files)
		}
		content, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		saved, err := fsm.ReadSnapshot(bytes.NewReader(content))
		if err != nil {
			t.Fatal(err)
		}
		if value, _, _ := saved.State.Lookup("t", []byte("today")); string(value) != "survivor" {
			t.Errorf("the file has the value %q", value)
		}
		if info, err := os.Stat(files[0]); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("the file is not private: %v, %v", info, err)
		}
		if err := os.Remove(files[0]); err != nil || len(survivor.Status().DivergedFiles) > 0 {
			t.Errorf("the status still names the deleted file: %v", err)
		}
	})
}

// TestNode_CannotSaveDivergedTables ensures that such a node still returns to its cluster, and says what has happened.
func TestNode_CannotSaveDivergedTables(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c, survivor := restoreTwoFromImages(t)
		if err := os.MkdirAll(filepath.Join(survivor.Config.DataDir, "diverged.tmp", "obstacle"), 0o700); err != nil {
			t.Fatal(err)
		}
		survivor.Start()
		<-survivor.Done()
		heal(t, c)
		if status := survivor.Status(); !strings.Contains(status.Discarded, "could not be saved") || len(status.DivergedFiles) > 0 {
			t.Errorf("the status has the reason %q and the files %q", status.Discarded, status.DivergedFiles)
		}
	})
}

// TestNode_CorruptMemory ensures that a flipped bit replaces no snapshot, is reported, and is cured by a restart.
func TestNode_CorruptMemory(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newUsedCluster(t, 1)
		n := c.Nodes[0]
		isReported := func() bool {
			return slices.ContainsFunc(n.Status().Conditions, func(c nodestatus.Condition) bool { return c.MayAffectMail })
		}
		before, err := snapdir.List(store.Dir(n.Config.DataDir))
		c.must(err)
		value, _, err := n.FSM().State().Lookup("t", []byte("key0"))
		c.must(err)
		value[0] ^= 1

		if err := n.TakeSnapshot(); err == nil || !isReported() {
			t.Errorf("Raft's snapshot gives %v, and the status has %v", err, n.Status().Conditions)
		}
		if after, err := snapdir.List(store.Dir(n.Config.DataDir)); err != nil || !slices.Equal(after, before) {
			t.Errorf("the snapshots have changed from %v to %v, %v", before, after, err)
		}
		if err := fsm.WriteSnapshot(io.Discard, n.FSM().State(), fsm.SnapshotHeader{}); !errors.Is(err, fsm.ErrCorruptMemory) {
			t.Errorf("a backup gives %v", err)
		}

		n.Kill()
		n.Start()
		n.WaitReady()
		n.Want("t", "key0", "value")
		if isReported() {
			t.Error("the report has outlasted the restart")
		}
	})
}
