package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
)

// TestNode_SharedName ensures that a cluster in whose stored data two servers have the same name reports that, and that one of them can be
// removed by its id.
func TestNode_SharedName(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		const first, second = "mail/0000000000000001", "mail/0000000000000002"
		for _, id := range []string{first, second} {
			if err := n.AddDeadNonvoter(id); err != nil {
				t.Fatal(err)
			}
		}
		if warnings := strings.Join(n.Status().Warnings, "\n"); !strings.Contains(warnings, "same name mail ("+first+", "+second+")") {
			t.Errorf("warnings: %q", warnings)
		}
		if err := n.Remove(t.Context(), "mail"); !errors.Is(err, clustererr.ErrRefused) || !strings.Contains(err.Error(), second) {
			t.Errorf("remove by name: %v", err)
		}
		if err := n.Remove(t.Context(), second); err != nil {
			t.Fatalf("remove by id: %v", err)
		}
		members := mustMembers(t, n)
		if warnings := n.Status().Warnings; len(members) != 2 || members[0].ID != first || len(warnings) > 0 {
			t.Errorf("members %+v, warnings %q", members, warnings)
		}
	})
}

// TestNode_DamagedID ensures that a node whose id file is damaged says so, instead of taking a new id for its old data, and that
// both repairs in the message work.
func TestNode_DamagedID(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		n.Create("t")
		n.Put("t", "k", "v")
		id := n.Status().ID
		n.Kill()
		path := filepath.Join(n.Config.DataDir, store.IDFile)
		write := func(text string) error { return os.WriteFile(path, []byte(text), 0o600) }

		damages := []struct {
			problem string
			apply   func() error
		}{
			{problem: "empty", apply: func() error { return write("") }},
			{problem: "empty", apply: func() error { return write("\n") }},
			{problem: "malformed", apply: func() error { return write(id[:len(id)-4]) }},
			{problem: "malformed", apply: func() error { return write("\x00\x00\x00") }},
			{problem: "missing", apply: func() error { return os.Remove(path) }},
		}
		for _, damage := range damages {
			if err := damage.apply(); err != nil {
				t.Fatal(err)
			}
			_, err := cluster.Open(n.Config)
			if !errors.Is(err, store.ErrDamaged) || !strings.Contains(err.Error(), path+" is "+damage.problem) {
				t.Fatalf("the file is %s: %v", damage.problem, err)
			}
			_, err = cluster.OpenRecovery(n.Config.DataDir, n.Config.Name)
			if !errors.Is(err, store.ErrDamaged) || !strings.Contains(err.Error(), path+" is "+damage.problem) {
				t.Errorf("recovery, the file is %s: %v", damage.problem, err)
			}
		}

		if err := write(id + "\r\n"); err != nil {
			t.Fatal(err)
		}
		n.Start()
		n.WaitReady()
		n.Want("t", "k", "v")
		n.Kill()

		if err := errors.Join(os.Remove(path), store.Dir(n.Config.DataDir).Discard("test")); err != nil {
			t.Fatal(err)
		}
		n.Start()
		if status := n.Status(); status.ID == id || len(status.Tables) > 0 {
			t.Errorf("after a reset the node is %s and has %v", status.ID, status.Tables)
		}
	})
}
