package tables_test

import (
	"bytes"
	"fmt"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestNode_VersionsBeforeImports ensures that the history of a table names the version before an import that changed only some
// of its entries, and how many it had.
func TestNode_VersionsBeforeImports(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := newCluster(t, 1).Nodes[0]
		imported(t, n, tables.ImportOptions{}, numbered(100, same))
		n.Put("t", "more", "x")
		right := n.Status().AppliedIndex
		imported(t, n, tables.ImportOptions{}, numbered(90, same))
		n.Put("t", "later", "x")
		h, err := on(n).History("t", nil)
		if err != nil || len(h.Versions) != 1 || h.Versions[0].Entries != 101 || h.Versions[0].Version < right {
			t.Fatalf("history: %+v %v, want 101 entries at %d", h, err, right)
		}
		if was, err := tableAt(n, "t", h.Versions[0].Version); err != nil || was.Len() != 101 {
			t.Errorf("the version before the import: %v", err)
		}
		if h, err := on(n).History("t", []byte("more")); err != nil || len(h.Versions) != 0 {
			t.Errorf("history of a key: %+v %v", h, err)
		}
	})
}

// TestNode_UndoWrongImport ensures that every node can restore a large table that an import has replaced by one line, and that
// neither this nor a busy table makes a node forget another table.
func TestNode_UndoWrongImport(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		entries := testkit.Size(10_000, 400_000) // the tests of package fsm reach the limits of the history with less
		c := newCluster(t, 3)
		n := c.Followers()[0]
		n.Create("small")
		n.Put("small", "k", "right")
		small := n.Status().AppliedIndex
		n.Put("small", "k", "wrong")
		right := imported(t, n, tables.ImportOptions{}, numbered(entries, same)).Version
		imported(t, n, tables.ImportOptions{Force: true}, numbered(1, same))
		n.Create("busy")
		for i := range 2 { // changes of single entries
			for j := range 25 {
				if _, err := importInto(patient(t), on(n), "busy", tables.ImportOptions{Merge: true},
					generation(2000, fmt.Sprint(i, j))); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.Agree()
		for _, n := range c.Nodes {
			if was, err := tableAt(n, "t", right); err != nil || was.Len() != entries {
				t.Errorf("%s: the large table: %v", n.Config.Name, err)
			}
			if was, err := tableAt(n, "small", small); err != nil || was.Len() != 1 {
				t.Errorf("%s: the small table: %v", n.Config.Name, err)
			}
			if h, err := on(n).History("small", []byte("k")); err != nil || len(h.Events) != 2 {
				t.Errorf("%s: history of the small table: %v %v", n.Config.Name, h, err)
			}
		}
		if r, err := attempt(patient(t), on(n), &tables.RestoreTable{Table: "t", Index: right}); err != nil || r.Import.Added != entries-1 {
			t.Errorf("restore of the large table: %+v, %v", r, err)
		}
		if _, err := attempt(patient(t), on(n), &tables.RestoreTable{Table: "small", Index: small}); err != nil {
			t.Errorf("restore of the small table: %v", err)
		} else {
			n.Want("small", "k", "right")
		}
		c.Agree()
	})
}

// TestNode_RestoreFolding ensures that restored keys are found, even if the table has folded its keys in another way since.
func TestNode_RestoreFolding(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := newCluster(t, 1).Nodes[0]
		load := func(key string, opts tables.ImportOptions) uint64 {
			opts.Force = true
			return imported(t, n, opts, func(yield func(k, v []byte) bool) { yield([]byte(key), []byte("OK")) }).Version
		}
		finds := func(after string, restoreErr error) {
			t.Helper()
			if _, found, err := n.FSM().State().Lookup("t", on(n).Fold("t", []byte("ÄB"))); !found || restoreErr != nil {
				t.Errorf("after %s: found %v, %v, %v", after, found, err, restoreErr)
			}
		}
		ascii := load("Äb", tables.ImportOptions{NoUTF8: true})
		var snapshot bytes.Buffer
		if err := on(n).SaveSnapshot(patient(t), &snapshot); err != nil {
			t.Fatal(err)
		}
		unicode := load("äb", tables.ImportOptions{UTF8: true})
		_, err := attempt(patient(t), on(n), &tables.RestoreTable{Table: "t", Index: ascii})
		finds("the version without UTF-8", err)
		load("äb", tables.ImportOptions{UTF8: true})
		_, err = attempt(patient(t), on(n), &tables.LoadSnapshot{Snapshot: &snapshot})
		finds("the snapshot", err)
		_, err = attempt(patient(t), on(n), &tables.RestoreTable{Table: "t", Index: unicode})
		finds("the version with UTF-8", err)
	})
}
