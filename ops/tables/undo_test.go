package tables_test

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// largeLists returns count entries of 200 KB. The values of the first changed ones begin with tag.
func largeLists(count, changed int, tag string) iter.Seq2[[]byte, []byte] {
	members := strings.Repeat("x", 200_000)
	return func(yield func(key, value []byte) bool) {
		for i := range count {
			value := members
			if i < changed {
				value = tag + members
			}
			if !yield(fmt.Appendf(nil, "list%03d", i), []byte(value)) {
				return
			}
		}
	}
}

// putWithToken writes an entry of table t as the holder of a token does, and returns the index of the change.
func putWithToken(t *testing.T, n tables.Node, token, key, value string) uint64 {
	t.Helper()
	op := fsm.Op{Way: fsm.WayCommand, Table: "t", Key: []byte(key), Value: []byte(value)}
	r, err := n.Apply(t.Context(), &fsm.Command{Origin: fsm.Origin{Token: token}, Body: &fsm.Write{Ops: []fsm.Op{op}}})
	if err != nil {
		t.Fatal(err)
	}
	return r.Index
}

func digests(n tables.Node) []string {
	var list []string
	for _, info := range n.FSM().State().Tables() {
		list = append(list, info.Name+" "+info.Digest)
	}
	return list
}

// TestUndoStep_LargeValues ensures that an import of few entries can be undone although their values exceed the history's limit
// for changes, and that it evicts no other change.
func TestUndoStep_LargeValues(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		node := newCluster(t, 1).Leader()
		n := on(node)
		imported(t, node, tables.ImportOptions{}, largeLists(90, 0, ""))
		node.Put("t", "boss", "ann")
		right := digests(n)
		conditional := tables.ImportOptions{Merge: true, Accept: func(string) bool { return true }} // It sends the difference.
		wrong := imported(t, node, conditional, largeLists(90, 88, "typo"))
		_, err := attempt(patient(t), n, &tables.UndoChange{Index: wrong.Version, Guard: unguarded})
		if err != nil || !slices.Equal(digests(n), right) {
			t.Errorf("undo of the import: %v", err)
		}
		_, err = attempt(t.Context(), n, &tables.UndoEntry{Table: "t", Key: []byte("boss")})
		if err != nil {
			t.Errorf("undo of the earlier change: %v", err)
		}
	})
}

// TestUndo_AfterHeavyWriter ensures that the changes of others can be undone after one token has filled the history, and that
// nothing is answered from the gap that its evicted changes leave.
func TestUndo_AfterHeavyWriter(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		node := newCluster(t, 1).Leader()
		n := on(node)
		imported(t, node, tables.ImportOptions{}, generation(3, "right"))
		replaced := imported(t, node, tables.ImportOptions{}, generation(3, "wrong")).Version
		putWithToken(t, n, "desk", "boss", "ann")
		putWithToken(t, n, "desk", "boss", "typo")
		putWithToken(t, n, "script", "shared", "first")
		hidden := putWithToken(t, n, "desk", "shared", "desk")
		evicted := putWithToken(t, n, "script", "shared", "other")
		putWithToken(t, n, "script", "shared", "desk")
		putWithToken(t, n, "script", "shared", "desk")
		members := strings.Repeat("x", 200_000)
		for i := range 90 {
			putWithToken(t, n, "script", "all", fmt.Sprint(i, members))
		}

		_, err := attempt(t.Context(), n, &tables.UndoEntry{Table: "t", Key: []byte("boss")})
		if err != nil {
			t.Errorf("undo of a key: %v", err)
		}
		node.Want("t", "boss", "ann")
		undone, err := attempt(t.Context(), n, &tables.UndoChange{Index: replaced, Guard: unguarded})
		if err != nil || undone.Undone.Entries != 3 {
			t.Errorf("undo of the import: %+v, %v", undone, err)
		}

		h, _ := n.History("t", nil)
		reach := fmt.Sprint("index ", h.Begin)
		_, undoErr := attempt(t.Context(), n, &tables.UndoEntry{Table: "t", Key: []byte("shared")})
		_, stepErr := attempt(t.Context(), n, &tables.UndoChange{Index: evicted, Guard: unguarded})
		_, restoreErr := attempt(t.Context(), n, &tables.RestoreTable{Table: "t", Index: evicted})
		watchErr := n.Watch(t.Context(), "t", &replaced, nil, noChange)
		for what, err := range map[string]error{"undo": undoErr, "undo by index": stepErr, "restore": restoreErr, "watch": watchErr} {
			if !errors.Is(err, opresult.ErrForgotten) || !strings.Contains(err.Error(), reach) {
				t.Errorf("%s in the gap: %v, want %s", what, err, reach)
			}
		}
		_, err = attempt(t.Context(), n, &tables.UndoEntry{Table: "t", Key: []byte("shared"), Index: hidden})
		if err != nil {
			t.Errorf("undo of a named change: %v", err)
		}
		node.Want("t", "shared", "first")
		if warnings := n.Status().Warnings; len(warnings) > 0 {
			t.Errorf("warnings after an ordinary eviction: %q", warnings)
		}
	})
}

// TestUndoStep_SeveralWholeTables ensures that a restore of several tables is undone atomically even if one holds rules, and
// that later entries are kept.
func TestUndoStep_SeveralWholeTables(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := newCluster(t, 1).Leader()
		n := on(node)
		fill := func(value string) {
			imported(t, node, tables.ImportOptions{}, generation(3, value))
			_, err := importInto(t.Context(), n, "rules", tables.ImportOptions{Type: dict.TypeCIDR}, pattern.Entries([]byte("10.0.0.0/8 "+value)))
			if err != nil {
				t.Fatal(err)
			}
		}
		fill("old")
		var snapshot bytes.Buffer
		err := n.SaveSnapshot(t.Context(), &snapshot)
		if err != nil {
			t.Fatal(err)
		}
		fill("new")
		want := digests(n)
		_, err = attempt(t.Context(), n, &tables.LoadSnapshot{Snapshot: &snapshot})
		if err != nil {
			t.Fatal(err)
		}
		undone, err := attempt(t.Context(), n, &tables.UndoChange{Index: n.FSM().State().Tables()[0].Version, Guard: unguarded})
		if err != nil || !slices.Equal(digests(n), want) {
			t.Fatalf("undo of the restore: %v", err)
		}
		node.Put("t", "later", "x")
		_, err = attempt(t.Context(), n, &tables.UndoChange{Index: undone.Index, Guard: unguarded})
		if err != nil {
			t.Errorf("undo beside a later change: %v", err)
		}
		node.Want("t", "later", "x")
		if lookup, _ := n.Explain("rules", []byte("10.0.0.1"), true); lookup.Value != "old" {
			t.Errorf("the rules answer %q", lookup.Value)
		}
	})
}

// TestStatus_HistoryLoss ensures that the status names a table whose history was discarded, and the reason.
func TestStatus_HistoryLoss(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		node := newWith(t, 1, func(cfg *cluster.Config) { cfg.MaxTableBytes = 10 << 20 }).Leader()
		n := on(node)
		for _, name := range []string{"first", "second"} {
			for _, count := range []int{45, 1} {
				_, err := importInto(patient(t), n, name, tables.ImportOptions{Force: true}, largeLists(count, count, fmt.Sprint(count)))
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		warnings := n.Status().Warnings
		if len(warnings) != 1 || !strings.Contains(warnings[0], "history of table first") || !strings.Contains(warnings[0], "max_table_bytes") {
			t.Errorf("warnings: %q", warnings)
		}
	})
}

// TestUndoChange_RecreatedWithOtherType ensures that an undo does not replace a table that has since been created again with the same
// rules, but with another type.
func TestUndoChange_RecreatedWithOtherType(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "/old/ REJECT\n", tables.ImportOptions{Type: dict.TypeRegexp}))
		imported := execute(t, node, importOp(t, "", "/new/ REJECT\n", tables.ImportOptions{Type: dict.TypeRegexp}))
		execute(t, node, &tables.AlterTable{Command: &fsm.Drop{Table: "t"}})
		execute(t, node, importOp(t, "", "/new/ REJECT\n", tables.ImportOptions{Type: dict.TypePCRE}))

		_, err := node.Execute(t.Context(), &tables.UndoChange{Index: imported.Index, Guard: allowAll()}, tables.ExecuteOptions{})
		if typ := currentTable(node).Type; !errors.Is(err, opresult.ErrChanged) || typ != dict.TypePCRE {
			t.Errorf("the undo returned %v and left a table of type %s, want ErrChanged and pcre", err, typ)
		}
	})
}
