package tables_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// run carries out steps on the table t. A step is "put KEY VALUE", "ban KEY VALUE", "delete KEY", "undo KEY", "drop", "create TYPE",
// "import TYPE LINE,LINE" or "return", which restores the table to its state at an index.
func (s *restoreSite) run(steps string, index uint64) {
	s.t.Helper()
	for step := range strings.SplitSeq(steps, "; ") {
		verb, arguments, _ := strings.Cut(step, " ")
		first, rest, _ := strings.Cut(arguments, " ")
		switch verb {
		case "":
		case "put", "delete":
			execute(s.t, s.Node, writeOp(first, rest, tables.Details{}))
		case "ban":
			execute(s.t, s.Node, writeOp(first, rest, tables.Details{Expires: time.Now().Add(time.Hour).Truncate(time.Second)}))
		case "undo":
			execute(s.t, s.Node, &tables.UndoEntry{Table: "t", Key: []byte(first)})
		case "drop":
			s.alter(&fsm.Drop{Table: "t"})
		case "create":
			s.alter(&fsm.Create{Table: "t", Type: fsm.TableType(first)})
		case "import":
			execute(s.t, s.Node, importOp(s.t, "", strings.ReplaceAll(rest, ",", "\n")+"\n", tables.ImportOptions{Type: first}))
		case "return":
			execute(s.t, s.Node, &tables.RestoreTable{Table: "t", Index: index})
		default:
			s.t.Fatalf("unknown step %q", step)
		}
	}
}

// content returns the sorted entries or rules of the table t, in the form of an import step.
func (s *restoreSite) content() string {
	table := currentTable(s.Node)
	if table == nil {
		return "no table"
	}
	var lines []string
	for key, value := range table.Listing().All() {
		if dict.IsPattern(table.Type) {
			lines = append(lines, string(value))
		} else {
			lines = append(lines, string(key)+" "+string(value))
		}
	}
	for i, line := range lines {
		lines[i] = strings.Join(strings.Fields(line), " ")
	}
	slices.Sort(lines)
	return strings.Join(lines, ",")
}

// TestUndoRestore_KeepModified ensures that no later change of a table blocks the undo of a restore or is lost by it, that the result names
// what was kept, and that an undo without KeepModified is refused with a hint.
func TestUndoRestore_KeepModified(t *testing.T) {
	for name, test := range map[string]struct {
		saved, unsaved, later string // the steps before the backup, before the restore, and after it
		want                  string
		keptKeys              []string
		keptTable             *tables.KeptTable
		needsNoFlag           bool
	}{
		"put back by hand": {
			saved: "import hash a 1", unsaved: "put b 2; put c 3", later: "put b 2",
			want: "a 1,b 2,c 3", keptKeys: []string{"b"},
		},
		"all put back by hand": {
			saved: "import hash a 1", unsaved: "put b 2", later: "put b 2",
			want: "a 1,b 2", keptKeys: []string{"b"},
		},
		"changed, deleted and banned": {
			saved: "import hash a 1,b 1,c 1,d 1", unsaved: "import hash a 2,b 2,c 2,d 2; ban c 4", later: "put a 3; delete b; ban c 5",
			want: "a 3,c 5,d 2", keptKeys: []string{"a", "b", "c"},
		},
		"put back and deleted again": {
			saved: "import hash a 1", unsaved: "put b 2; put c 3", later: "put b 2; delete b",
			want: "a 1,c 3", keptKeys: []string{"b"}, needsNoFlag: true,
		},
		"put and undone": {
			saved: "import hash a 1", unsaved: "put b 2", later: "put b 9; undo b",
			want: "a 1,b 2", needsNoFlag: true,
		},
		"network put back": {
			saved: "import cidr 10.0.0.1 A", unsaved: "import cidr 10.0.0.2 B,10.0.0.3 C", later: "put 10.0.0.2 X",
			want: "10.0.0.2 X,10.0.0.3 C", keptKeys: []string{"10.0.0.2"},
		},
		"dropped hash is created again": {
			unsaved: "import hash a 1,b 1", later: "create hash; put b 2; ban c 3",
			want: "a 1,b 2,c 3", keptKeys: []string{"b"},
		},
		"dropped cidr is created again": {
			unsaved: "import cidr 10.0.0.1 A,10.0.0.2 B", later: "create cidr; put 10.0.0.2 X; ban 10.0.0.3 Y",
			want: "10.0.0.1 A,10.0.0.2 X,10.0.0.3 Y", keptKeys: []string{"10.0.0.2"},
		},
		"dropped cidr is imported again": {
			unsaved: "import cidr 10.0.0.1 A,10.0.0.2 B", later: "import cidr 10.0.0.3 C",
			want: "10.0.0.1 A,10.0.0.2 B,10.0.0.3 C",
		},
		"dropped regexp is created again": {
			unsaved: "import regexp /a/ A", later: "create regexp",
			want: "/a/ A",
		},
		"dropped regexp is imported again": {
			unsaved: "import regexp /a/ A", later: "import regexp /b/ B",
			want: "/b/ B", keptTable: &tables.KeptTable{Table: "t", Existed: true},
		},
		"dropped table is restored and edited": {
			unsaved: "import cidr 10.0.0.1 A,10.0.0.2 B", later: "return; delete 10.0.0.2",
			want: "10.0.0.1 A",
		},
		"dropped table gets another type": {
			unsaved: "import hash a 1", later: "import cidr 10.0.0.1 A",
			want: "10.0.0.1 A", keptTable: &tables.KeptTable{Table: "t", Existed: true, HasOtherType: true},
		},
		"rules are edited": {
			saved: "import regexp /a/ A", unsaved: "import regexp /b/ B", later: "import regexp /c/ C",
			want: "/c/ C", keptTable: &tables.KeptTable{Table: "t", Existed: true},
		},
		"table is dropped": {
			saved: "import hash a 1", unsaved: "put b 2", later: "drop",
			want: "no table", keptTable: &tables.KeptTable{Table: "t", Existed: true},
		},
		"created table gets an entry": {
			saved: "import hash a 1,b 1", unsaved: "drop", later: "put b 2; put c 3",
			want: "b 2,c 3", keptKeys: []string{"b"},
		},
		"created table loses an entry": {
			saved: "import hash a 1,b 1", unsaved: "drop", later: "delete a",
			want: "no table",
		},
		"created table is dropped": {
			saved: "import hash a 1", unsaved: "drop", later: "drop",
			want: "no table",
		},
		"created rules are edited": {
			saved: "import regexp /a/ A", unsaved: "drop", later: "import regexp /b/ B",
			want: "/b/ B", keptTable: &tables.KeptTable{Table: "t"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newRestoreSite(t)
				s.write(fsm.WayCommand, "other", "k", "old")
				s.run(test.saved, 0)
				s.save()
				s.write(fsm.WayCommand, "other", "k", "new")
				s.run(test.unsaved, 0)
				index := s.restore().Index
				s.run(test.later, index-1)

				_, err := s.Execute(t.Context(), &tables.UndoChange{Index: index, Guard: allowAll()}, tables.ExecuteOptions{DryRun: true})
				isRefused := errors.Is(err, opresult.ErrChanged) || errors.Is(err, dict.ErrNoTable)
				if isRefused == test.needsNoFlag || err != nil && !strings.Contains(err.Error(), "--keep-modified") {
					t.Errorf("an undo without the flag returns %v", err)
				}

				undone := execute(t, s.Node, &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true}).Undone
				s.want("other", "k", "new")
				if got := s.content(); got != test.want {
					t.Errorf("the table has %q, want %q", got, test.want)
				}
				if !slices.Equal(undone.KeptKeys["t"], test.keptKeys) || undone.Kept != len(test.keptKeys) {
					t.Errorf("the undo has kept %d keys, %q, want %q", undone.Kept, undone.KeptKeys, test.keptKeys)
				}
				var keptTables []tables.KeptTable
				if test.keptTable != nil {
					keptTables = append(keptTables, *test.keptTable)
				}
				if !slices.Equal(undone.KeptTables, keptTables) {
					t.Errorf("the undo has kept the tables %+v, want %+v", undone.KeptTables, keptTables)
				}
			})
		})
	}
}

// TestUndoRestore_NothingLeft ensures that the undo of a restore succeeds without a commit if people have repaired everything.
func TestUndoRestore_NothingLeft(t *testing.T) {
	for tableType, key := range map[string]string{dict.TypeHash: "k", dict.TypeCIDR: "10.0.0.1"} {
		testkit.Simulate(t, func(t *testing.T) {
			s := newRestoreSite(t)
			s.run("create "+tableType, 0)
			s.save()
			s.run("put "+key+" first", 0)
			index := s.restore().Index
			s.run("put "+key+" second", 0)

			result := execute(t, s.Node, &tables.UndoChange{Index: index, Guard: allowAll(), KeepModified: true})
			isNamed := maps.EqualFunc(result.Undone.KeptKeys, map[string][]string{"t": {key}}, slices.Equal)
			if result.Index != 0 || len(result.Undone.Tables) > 0 || !isNamed {
				t.Errorf("%s: the undo reports %+v", tableType, result.Undone)
			}
		})
	}
}

// TestUndoRestore_NamesNothingHidden ensures that a caller without the right to a whole table learns neither of a kept key nor of a kept
// table.
func TestUndoRestore_NamesNothingHidden(t *testing.T) {
	errHidden := errors.New("hidden")
	guard := allowAll()
	guard.Key = func(string, []byte) error { return errHidden }
	for _, later := range []string{"put b 2; delete b", "drop"} {
		testkit.Simulate(t, func(t *testing.T) {
			s := newRestoreSite(t)
			s.run("import hash a 1", 0)
			s.save()
			s.run("put b 2", 0)
			index := s.restore().Index
			s.run(later, 0)

			_, err := attempt(t.Context(), s.Node, &tables.UndoChange{Index: index, Guard: guard, KeepModified: true})
			if !errors.Is(err, errHidden) {
				t.Errorf("after %q: got %v, want a refusal", later, err)
			}
		})
	}
}
