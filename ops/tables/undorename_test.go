package tables_test

// These tests undo the restore of a snapshot after tables have been renamed.
//
// A restoreSite is one node, whose method run changes the table "t". Steps are separated by "; ", and imported lines by commas:
//
//	import cidr 10.0.0.1 OK,10.0.0.2 OK   replaces the table with two rules
//	put a 1; delete a                     writes the key a, and deletes it
//	ban a 1                               puts a value that expires in an hour

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// rename renames tables. For example, "b>c a>b" renames b to c, and then a to b.
func (s *restoreSite) rename(renames string) {
	s.t.Helper()
	for rename := range strings.FieldsSeq(renames) {
		from, to, _ := strings.Cut(rename, ">")
		s.alter(&fsm.Rename{Table: from, To: to})
	}
}

// TestUndoRestore_Renamed ensures that a renamed table is either reverted or reported as kept, and never blocks the undo of another.
// In the table a, the key k is "old a" in the snapshot, and "new a" just before the restore. The tables b and other are alike.
func TestUndoRestore_Renamed(t *testing.T) {
	for name, test := range map[string]struct {
		beforeRestore string             // the renames between the snapshot and the restore
		beforeUndo    string             // the renames between the restore and the undo
		want          map[string]string  // the value of k after the undo, by table; empty if there is none
		kept          []tables.KeptTable // Forgotten means that the history has no earlier version of the table.
		needsFlag     bool               // The undo is refused without --keep-modified.
	}{
		"to a new name": {
			beforeUndo: "a>c",
			want:       map[string]string{"a": "", "b": "new b", "c": "new a"},
		},
		"back to its name before the restore": {
			beforeRestore: "a>c",
			beforeUndo:    "a>c",
			want:          map[string]string{"a": "", "b": "new b", "c": "old a"},
			kept:          []tables.KeptTable{{Table: "c", Existed: true, Renamed: true}},
			needsFlag:     true,
		},
		"after the restore has created it": {
			beforeRestore: "a>c",
			beforeUndo:    "a>d",
			want:          map[string]string{"a": "", "c": "new a", "d": "old a"},
			kept:          []tables.KeptTable{{Table: "d", Renamed: true}},
		},
		"to the name of another table": {
			beforeUndo: "b>c a>b",
			want:       map[string]string{"a": "", "b": "old a", "c": "new b"},
			kept:       []tables.KeptTable{{Table: "b", Existed: true, Renamed: true, Forgotten: true}},
			needsFlag:  true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newRestoreSite(t)
				names := []string{"a", "b", "other"}
				for _, table := range names {
					s.write(fsm.WayCommand, table, "k", "old "+table)
				}
				s.save()
				for _, table := range names {
					s.write(fsm.WayCommand, table, "k", "new "+table)
				}
				s.rename(test.beforeRestore)
				index := s.restore().Index
				s.rename(test.beforeUndo)

				_, err := s.Execute(t.Context(), &tables.UndoChange{Index: index, Guard: allowAll()}, tables.ExecuteOptions{DryRun: true})
				isAdvised := errors.Is(err, opresult.ErrForgotten) && strings.Contains(err.Error(), "--keep-modified")
				isOtherError := err != nil && !isAdvised
				if isAdvised != test.needsFlag || isOtherError {
					t.Errorf("an undo without the flag returns %v", err)
				}

				undone := s.undoKeepingModified(index)
				s.want("other", "k", "new other")
				for table, value := range test.want {
					s.want(table, "k", value)
				}
				if !slices.Equal(undone.KeptTables, test.kept) {
					t.Errorf("the undo has kept %+v, want %+v", undone.KeptTables, test.kept)
				}
			})
		})
	}
}

// TestUndoRestore_CreatedAndRenamed ensures that the undo keeps the entries of a table that the restore has created, and that was then
// renamed. A ban between the restore and the rename must make no difference.
func TestUndoRestore_CreatedAndRenamed(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.run("import hash a 1", 0)
		s.save()
		s.run("drop", 0)
		index := s.restore().Index
		s.run("ban b 2", 0)
		s.rename("t>u")

		undone := s.undoKeepingModified(index)
		s.want("u", "a", "1")
		if !slices.Equal(undone.KeptTables, []tables.KeptTable{{Table: "u", Renamed: true}}) {
			t.Errorf("the undo has kept %+v", undone.KeptTables)
		}
	})
}

// TestUndoRestore_Republished covers a script that publishes the table "list" under a temporary name, drops the old table, and renames.
// The undo must not report that table if the restore has left it alone, and must not lose the new content if the restore has changed it.
func TestUndoRestore_Republished(t *testing.T) {
	for name, test := range map[string]struct {
		restored    []string // nil means all tables
		changesList bool
		wantKept    []string // of the list
	}{
		"restore of another table":   {restored: []string{"t"}, changesList: true},
		"restore of an equal table":  {},
		"restore of an earlier list": {changesList: true, wantKept: []string{"k"}},
	} {
		testkit.Simulate(t, func(t *testing.T) {
			s := newRestoreSite(t)
			s.run("import hash a 1", 0)
			s.write(fsm.WayCommand, "list", "k", "saved")
			s.save()
			s.run("put a 2", 0)
			if test.changesList {
				s.write(fsm.WayCommand, "list", "k", "unsaved")
			}
			index := execute(t, s.Node, &tables.LoadSnapshot{Snapshot: &s.backup, Tables: test.restored}).Index
			s.write(fsm.WayCommand, "next", "k", "published")
			s.alter(&fsm.Drop{Table: "list"})
			s.rename("next>list")

			undone := s.undoKeepingModified(index)
			s.want("t", "a", "2")
			s.want("list", "k", "published")
			if len(undone.KeptTables) > 0 || !slices.Equal(undone.KeptKeys["list"], test.wantKept) {
				t.Errorf("%s: the undo reports %+v", name, undone)
			}
		})
	}
}

// TestUndoRestore_EvictedPart ensures that the undo is refused if the history has evicted what the restore did to one table, even though
// another table was renamed. The test fails with its own message if the sizes no longer cause the eviction.
func TestUndoRestore_EvictedPart(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const (
			restoredKB = 700 // The history first evicts the records of whoever uses the most memory, which must be the restore.
			floodKB    = 200 // Nine imports of this size exceed the limit of 1 MB.
		)
		node := newWith(t, 1, func(cfg *cluster.Config) { cfg.MaxTableBytes = 1 << 20 }).Leader()
		s := &restoreSite{Node: on(node), t: t}
		importLarge := func(kilobytes, round int) {
			var text strings.Builder
			for i := range kilobytes {
				fmt.Fprintf(&text, "key%d %01000d\n", i, round)
			}
			execute(t, s.Node, importOp(t, "", text.String(), tables.ImportOptions{}))
		}
		s.run("import hash a 1", 0)
		s.write(fsm.WayCommand, "a", "k", "old")
		s.save()
		importLarge(restoredKB, 0)
		s.rename("a>b")
		index := s.restore().Index
		s.rename("a>b")
		s.write(fsm.WayCommand, "b", "k", "new") // The history protects the newest change of each table.
		for round := 1; round < 10; round++ {
			importLarge(floodKB, round)
		}
		records, _ := s.FSM().History().Records(s.FSM().State(), "t")
		if slices.ContainsFunc(records, func(r fsm.Record) bool { return r.Index == index }) {
			t.Fatal("the history has not evicted the restore of t")
		}

		undo := &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true}
		if _, err := attempt(t.Context(), s.Node, undo); !errors.Is(err, opresult.ErrForgotten) {
			t.Errorf("got %v, want a refusal", err)
		}
	})
}
