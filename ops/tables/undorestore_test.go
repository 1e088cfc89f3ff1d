package tables_test

// These tests undo the restore of an earlier version of the table t. Their steps are explained at restoreSite.run.

import (
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/tables"
)

// TestUndoVersionRestore_KeepModified ensures that later changes are kept as after the restore of a snapshot, also by the undo of the undo.
func TestUndoVersionRestore_KeepModified(t *testing.T) {
	for name, test := range map[string]struct {
		saved, unsaved, later string // the steps before the restored version, before the restore, and after it
		want                  string
		keptKeys              []string
		keepsTable            bool
	}{
		"put back": {
			saved: "import hash a 1", unsaved: "put b 2; put c 3", later: "put b 2",
			want: "a 1,b 2,c 3", keptKeys: []string{"b"},
		},
		"all put back": {
			saved: "import hash a 1", unsaved: "put b 2", later: "put b 2",
			want: "a 1,b 2", keptKeys: []string{"b"},
		},
		"put back and deleted again": {
			saved: "import hash a 1,d 1,e 1,f 1,g 1,h 1", unsaved: "put b 2; put c 3", later: "put b 2; delete b",
			want: "a 1,c 3,d 1,e 1,f 1,g 1,h 1", keptKeys: []string{"b"},
		},
		"rules are edited": {
			saved: "import regexp /a/ A", unsaved: "import regexp /b/ B", later: "import regexp /c/ C",
			want: "/c/ C", keepsTable: true,
		},
		"table is dropped": {
			saved: "import hash a 1", unsaved: "put b 2", later: "drop",
			want: "no table", keepsTable: true,
		},
	} {
		for _, isUndoOfUndo := range []bool{false, true} {
			testkit.Simulate(t, func(t *testing.T) {
				s := newRestoreSite(t)
				undo := func(index uint64) tables.Undone {
					return execute(t, s.Node, &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true}).Undone
				}
				s.run(test.saved, 0)
				version := currentTable(s.Node).Version
				s.run(test.unsaved, 0)
				s.run("return", version)
				index := currentTable(s.Node).Version
				if isUndoOfUndo {
					index = undo(undo(index).Index).Index // This has the effect of the restore.
				}
				s.run(test.later, 0)

				undone := undo(index)
				keepsTable := slices.Equal(undone.KeptTables, []tables.KeptTable{{Table: "t", Existed: true}})
				if got := s.content(); got != test.want || !slices.Equal(undone.KeptKeys["t"], test.keptKeys) || keepsTable != test.keepsTable {
					t.Errorf("%s, undo of an undo %t: the table has %q after %+v, want %q", name, isUndoOfUndo, got, undone, test.want)
				}
			})
		}
	}
}

// TestUndoVersionRestore_Expired ensures that an undo reports no table if the only entry that it could bring back has expired.
func TestUndoVersionRestore_Expired(t *testing.T) {
	for tableType, key := range map[string]string{dict.TypeHash: "k", dict.TypeCIDR: "10.0.0.1"} {
		for _, keepModified := range []bool{false, true} {
			testkit.Simulate(t, func(t *testing.T) {
				s := newRestoreSite(t)
				s.run("create "+tableType, 0)
				version := currentTable(s.Node).Version
				expires := time.Now().Add(5 * time.Second).Truncate(time.Second)
				execute(t, s.Node, writeOp(key, "REJECT", tables.Details{Expires: expires}))
				s.run("return", version)
				index := currentTable(s.Node).Version
				time.Sleep(time.Until(expires) + time.Second)

				undone := execute(t, s.Node, &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: keepModified}).Undone
				if len(undone.Tables) > 0 || undone.Entries > 0 {
					t.Errorf("%s, KeepModified %t: the undo reports %+v", tableType, keepModified, undone)
				}
			})
		}
	}
}
