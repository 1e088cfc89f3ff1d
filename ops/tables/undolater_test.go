package tables_test

// These tests undo a restore after later changes that the model in undomodel_test.go does not judge: those of the order of networks and
// of the names of tables, and evictions. The steps are explained at restoreSite.run.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

func (s *restoreSite) undoKeepingModified(index uint64) tables.Undone {
	s.t.Helper()
	return execute(s.t, s.Node, &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true}).Undone
}

// rules returns the rules of the table t in the order in which they match, in the form of an import step.
func (s *restoreSite) rules() string {
	var rules []string
	for line := range strings.Lines(string(pattern.Text(currentTable(s.Node).Listing().After(nil)))) {
		rules = append(rules, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(rules, ",")
}

// TestUndoRestore_OrderOfNetworks ensures that neither a returning rule nor a later one ends up behind a network that contains it.
func TestUndoRestore_OrderOfNetworks(t *testing.T) {
	for name, test := range map[string]struct {
		saved, unsaved, later string
		want                  string
		keepsTable            bool
	}{
		"an exception returns before a network that was imported since": {
			saved: "create cidr; put 10.0.0.0/8 NO", unsaved: "put 10.0.0.1 OK", later: "import cidr 10.0.0.0/8 NO,192.0.2.1 OK",
			want: "10.0.0.1 OK,10.0.0.0/8 NO,192.0.2.1 OK",
		},
		"an exception returns before a network that was appended since": {
			saved: "create cidr; put 192.0.2.1 OK", unsaved: "delete 192.0.2.1; put 10.0.0.1 OK; put 192.0.2.1 OK",
			later: "import cidr 192.0.2.1 OK,10.0.0.0/8 NO",
			want:  "192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"an imported exception stays before a network that was an item": {
			saved: "create cidr; put 10.0.0.0/8 NO", unsaved: "put 192.0.2.1 OK", later: "import cidr 10.0.0.1 OK,10.0.0.0/8 NO",
			want: "10.0.0.1 OK,192.0.2.1 OK,10.0.0.0/8 NO",
		},
		"an item was moved behind its exception": {
			saved: "import cidr 10.0.0.1 OK; put 10.0.0.0/8 NO", unsaved: "put 192.0.2.1 OK", later: "import cidr 10.0.0.1 OK,10.0.0.0/8 NO",
			want: "192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"an exception that was put since precedes a returning network": {
			saved: "import cidr 192.0.2.1 OK", unsaved: "import cidr 10.0.0.0/8 NO,10.0.0.1 OLD", later: "put 10.0.0.1 OK",
			want: "10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"the order of the restore is reverted": {
			saved: "import cidr 10.0.0.0/8 NO,10.0.0.1 OK", unsaved: "import cidr 10.0.0.1 OK,10.0.0.0/8 NO", later: "put 192.0.2.1 OK",
			want: "192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"an exception returns before its network, although another rule was moved since": {
			saved: "import cidr 192.0.2.1 OK,10.0.0.0/8 NO", unsaved: "import cidr 192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
			later: "import cidr 10.0.0.0/8 NO,192.0.2.1 OK",
			want:  "192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"both have chosen another place for a rule": {
			saved: "import cidr 10.0.0.0/8 NO", unsaved: "import cidr 10.0.0.0/8 NO,10.0.0.1 OLD", later: "import cidr 10.0.0.1 OK,10.0.0.0/8 NO",
			want: "10.0.0.1 OK,10.0.0.0/8 NO", keepsTable: true,
		},
		"a negated rule was imported since": {
			saved: "import cidr 10.0.0.1 OK", unsaved: "put 10.0.0.2 OK", later: "import cidr 10.0.0.1 OK,!10.0.0.0/8 NO",
			want: "10.0.0.1 OK,!10.0.0.0/8 NO", keepsTable: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newRestoreSite(t)
				s.run(test.saved, 0)
				s.save()
				s.run(test.unsaved, 0)
				index := s.restore().Index
				s.run(test.later, 0)

				undone := s.undoKeepingModified(index)
				if got := s.rules(); got != test.want || (len(undone.KeptTables) > 0) != test.keepsTable {
					t.Errorf("the table has %q after %+v, want %q", got, undone, test.want)
				}
			})
		})
	}
}

// rename carries out renames such as "a>b b>c".
func (s *restoreSite) rename(renames string) {
	s.t.Helper()
	for rename := range strings.FieldsSeq(renames) {
		from, to, _ := strings.Cut(rename, ">")
		s.alter(&fsm.Rename{Table: from, To: to})
	}
}

// TestUndoRestore_Renamed ensures that a renamed table is either reverted or kept and named, and never blocks the undo of another.
func TestUndoRestore_Renamed(t *testing.T) {
	for name, test := range map[string]struct {
		unsaved, later string            // the renames before and after the restore
		want           map[string]string // by table; "old" is the value from the snapshot
		kept           []tables.KeptTable
		needsFlag      bool
	}{
		"to a new name": {
			later: "a>c",
			want:  map[string]string{"a": "", "b": "new b", "c": "new a"},
		},
		"back to its name before the restore": {
			unsaved: "a>c", later: "a>c",
			want: map[string]string{"a": "", "b": "new b", "c": "old a"},
			kept: []tables.KeptTable{{Table: "c", Existed: true, Renamed: true}}, needsFlag: true,
		},
		"after the restore has created it": {
			unsaved: "a>c", later: "a>d",
			want: map[string]string{"a": "", "c": "new a", "d": "old a"},
			kept: []tables.KeptTable{{Table: "d", Renamed: true}},
		},
		"to the name of another table": {
			later: "b>c a>b",
			want:  map[string]string{"a": "", "b": "old a", "c": "new b"},
			kept:  []tables.KeptTable{{Table: "b", Existed: true, Renamed: true, Forgotten: true}}, needsFlag: true,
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
				s.rename(test.unsaved)
				index := s.restore().Index
				s.rename(test.later)

				_, err := s.Execute(t.Context(), &tables.UndoChange{Index: index, Guard: allowAll()}, tables.ExecuteOptions{DryRun: true})
				isAdvised := errors.Is(err, tables.ErrForgotten) && strings.Contains(err.Error(), "--keep-modified")
				if isAdvised != test.needsFlag || !isAdvised && err != nil {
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

// TestUndoRestore_CreatedAndRenamed ensures that a ban does not make the undo empty a table that somebody has renamed to keep it.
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

// TestUndoRestore_EvictedPart ensures that a rename does not excuse a part of the restore that the history has evicted.
func TestUndoRestore_EvictedPart(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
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
		importLarge(700, 0) // The history evicts the versions of the heaviest writer first, which is to be the restore.
		s.rename("a>b")
		index := s.restore().Index
		s.rename("a>b")
		s.write(fsm.WayCommand, "b", "k", "new") // The history protects the newest change of each table.
		for round := 1; round < 10; round++ {
			importLarge(200, round)
		}
		records, _ := s.FSM().History().Records(s.FSM().State(), "t")
		if slices.ContainsFunc(records, func(r fsm.Record) bool { return r.Index == index }) {
			t.Fatal("the history has not evicted the restore of t")
		}

		undo := &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true}
		if _, err := attempt(t.Context(), s.Node, undo); !errors.Is(err, tables.ErrForgotten) {
			t.Errorf("got %v, want a refusal", err)
		}
	})
}

// TestUndoRestore_PartlyKept ensures that the report tells a key that stays as it is from one that gets one of its values back.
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

// TestUndoRestore_WithoutFlag ensures that an undo without KeepModified, which no visible change refuses, keeps a later deletion too.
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

// TestUndoRestore_Evicted ensures that an entry which max-entries has evicted since does not count as deleted.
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
