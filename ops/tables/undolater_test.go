package tables_test

// These tests check which later changes the undo of a restore keeps, and how it reports them. Each test saves a snapshot, changes the
// table, restores the snapshot, changes the table again, and undoes the restore.
//
// A restoreSite is one node, whose method run changes the table "t". Steps are separated by "; ", and imported lines by commas:
//
//	import cidr 10.0.0.1 OK,10.0.0.2 OK   replaces the table with two rules
//	put a 1; delete a                     writes the key a, and deletes it
//	ban a 1                               puts a value that expires in an hour

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// undoKeepingModified runs "postraft undo --index INDEX --keep-modified", and returns its report.
func (s *restoreSite) undoKeepingModified(index uint64) tables.Undone {
	s.t.Helper()
	return execute(s.t, s.Node, &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true}).Undone
}

// TestUndoRestore_PartlyKept ensures that the report lists a key as "partly kept" if only one of its two values is reverted. Both keys
// keep the imported value C, but 10.0.0.1 also gets back the ban that the restore has removed.
func TestUndoRestore_PartlyKept(t *testing.T) {
	for _, tableType := range []string{dict.TypeHash, dict.TypeCIDR} {
		testkit.Simulate(t, func(t *testing.T) {
			s := newRestoreSite(t)
			s.run("import "+tableType+" 10.0.0.1 A,10.0.0.2 A", 0)
			s.save()
			s.run("put 10.0.0.1 B; ban 10.0.0.1 X; put 10.0.0.2 B", 0)
			index := s.restore().Index
			s.run("import "+tableType+" 10.0.0.1 C,10.0.0.2 C", 0)

			undone := s.undoKeepingModified(index)
			s.want("t", "10.0.0.1", "X")
			s.want("t", "10.0.0.2", "C")
			if undone.Kept != 2 || !slices.Equal(undone.PartlyKeptKeys["t"], []string{"10.0.0.1"}) {
				t.Errorf("%s: the undo reports %+v", tableType, undone)
			}
		})
	}
}

// TestUndoRestore_WithoutFlag ensures that a later delete is kept even without --keep-modified. The restore removes the temporary value of
// a, and the delete then removes its permanent value. The undo must not bring the temporary value back.
func TestUndoRestore_WithoutFlag(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.run("import hash a 1,b 1", 0)
		s.save()
		s.run("ban a forward; put b 2", 0)
		restored := s.restore()
		s.run("delete a", 0)

		undone := s.undo(restored)
		if got := s.content(); got != "b 2" || !slices.Equal(undone.KeptKeys["t"], []string{"a"}) {
			t.Errorf("the table has %q after %+v", got, undone)
		}
	})
}

// TestUndoRestore_Evicted ensures that an eviction does not count as a delete. The table holds only one entry, so the put of b evicts a.
// The undo must still return a to its value before the restore.
func TestUndoRestore_Evicted(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.alter(&fsm.Create{Table: "t", Type: dict.TypeHash, Settings: dict.Settings{MaxEntries: 1}})
		s.run("put a 1", 0)
		s.save()
		s.run("put a 2", 0)
		index := s.restore().Index
		s.run("put b 1; delete b", 0)

		undone := s.undoKeepingModified(index)
		if got := s.content(); got != "a 2" || undone.Kept != 0 {
			t.Errorf("the table has %q after %+v", got, undone)
		}
	})
}

// TestUndoRestore_LargerThanTheLimit covers a restore that has replaced every key of a table near max_table_bytes. The deletions and the
// additions of its undo together exceed that limit, although the result fits.
func TestUndoRestore_LargerThanTheLimit(t *testing.T) {
	const keyCount = 12_000
	key := func(prefix string, i int) string { return fmt.Sprintf("%s%060d", prefix, i) }
	text := func(prefix string) string {
		var lines strings.Builder
		for i := range keyCount {
			fmt.Fprintf(&lines, "%s OK\n", key(prefix, i))
		}
		return lines.String()
	}
	testkit.Simulate(t, func(t *testing.T) {
		node := newWith(t, 1, func(cfg *cluster.Config) { cfg.MaxTableBytes = 1300 << 10 }).Leader()
		n := on(node)
		old := execute(t, n, importOp(t, "", text("old"), tables.ImportOptions{}))
		execute(t, n, importOp(t, "", text("new"), tables.ImportOptions{Force: true}))
		restored := execute(t, n, &tables.RestoreTable{Table: "t", Index: old.Index})
		node.Put("t", "unrelated", "later")
		node.Put("t", key("new", 1), "later")
		node.Put("t", key("old", 1), "later")

		undone := execute(t, n, &tables.UndoChange{Index: restored.Index, Guard: allowAll(), KeepModified: true}).Undone

		node.Want("t", "unrelated", "later")
		node.Want("t", key("new", 0), "OK")
		node.Want("t", key("new", 1), "later")
		node.Want("t", key("old", 1), "later")
		if got := currentTable(n).Len(); got != keyCount+2 || undone.Kept != 2 {
			t.Errorf("the table has %d entries, want %d, and the undo has kept %d, want 2", got, keyCount+2, undone.Kept)
		}
	})
}
