package tables_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/budget"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// directoryOp returns the operation for files, from alternating names and texts.
func directoryOp(t *testing.T, n tables.Node, namesAndTexts ...string) *tables.ApplyDirectory {
	t.Helper()
	op := &tables.ApplyDirectory{}
	for i := 0; i < len(namesAndTexts); i += 2 {
		file, err := tablefile.ParseFileName(namesAndTexts[i])
		if err != nil {
			t.Fatal(err)
		}
		text, err := file.Load(strings.NewReader(namesAndTexts[i+1]), dict.SourceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		err = op.Add(t.Context(), n, tables.DirectoryFile{Table: file.Table, Type: file.Type, Content: text.Content, Annotations: text.Annotations})
		if err != nil {
			t.Fatal(err)
		}
	}
	return op
}

// deploy carries out an apply as the agent does, which refuses a conflict with ErrChanged. It returns the result of a refused one too.
func deploy(t *testing.T, n tables.Node, op *tables.ApplyDirectory) (tables.Applied, error) {
	t.Helper()
	result, err := n.Execute(t.Context(), op, tables.ExecuteOptions{Check: func(p *tables.Plan) error {
		if p.CheckDrift() != nil {
			return opresult.ErrChanged
		}
		return n.CheckLimits(p)
	}})
	return result.Applied, err
}

// TestApplyDirectory_ConcurrentWriter ensures that an entry which arrives between the plan and the commit stays a change of others.
func TestApplyDirectory_ConcurrentWriter(t *testing.T) {
	for _, text := range []string{"a 1\n", "# note\na 1\n"} {
		testkit.Simulate(t, func(t *testing.T) {
			n := on(newCluster(t, 1).Leader())
			execute(t, n, directoryOp(t, n, "t", text))
			var once sync.Once
			_, err := n.Execute(t.Context(), directoryOp(t, n, "t", "a 2\n", "u", "a 1\n"), tables.ExecuteOptions{Check: func(*tables.Plan) error {
				once.Do(func() { execute(t, n, writeOp("late", "1", tables.Details{})) })
				return nil
			}})
			kept := execute(t, n, directoryOp(t, n, "t", "a 3\n")).Applied.Kept
			if err != nil || len(kept) != 1 || kept[0].Key != "late" {
				t.Errorf("%q: %v; kept %+v", text, err, kept)
			}
		})
	}
}

// TestApplyDirectory_EvictedHistory ensures that a flood of temporary entries neither hides a change of others nor invents one.
func TestApplyDirectory_EvictedHistory(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		index := execute(t, n, directoryOp(t, n, "t", "a 1\n", "u", "a 1\n")).Index
		execute(t, n, writeOp("other", "1", tables.Details{}))
		for round := range 16 {
			var edits []tables.Edit
			for i := range 100 {
				edits = append(edits, tables.Edit{
					Table:   []string{"t", "u"}[round%2],
					Key:     fmt.Appendf(nil, "ban%d-%d", round, i),
					Value:   bytes.Repeat([]byte("x"), 32_000),
					Details: tables.Details{Expires: time.Now().Add(time.Hour)},
				})
			}
			execute(t, n, &tables.EditEntries{Edits: edits})
		}
		if n.FSM().History().CompleteSince() <= index {
			t.Fatal("the history is still complete")
		}

		op := directoryOp(t, n, "t", "a 1\n", "u", "a 2\n")
		result, err := n.Execute(t.Context(), op, tables.ExecuteOptions{DryRun: true})
		if kept := result.Applied.Kept; err != nil || len(kept) != 1 || kept[0].Key != "other" || result.Applied.Len() > 0 {
			t.Errorf("%v: %+v", err, result.Applied)
		}
	})
}

// TestApplyDirectory_Overlapping ensures that of two applies that change different tables, the later one leaves its whole directory. Bans
// in a table that needs no change must not starve it.
func TestApplyDirectory_Overlapping(t *testing.T) {
	for _, other := range []string{"a 2\n", "# only a note\na 1\n"} {
		testkit.Simulate(t, func(t *testing.T) {
			n := on(newCluster(t, 1).Leader())
			apply := func(first, second string) tables.Operation {
				return directoryOp(t, n, "t", first, "u", second, "c.cidr", "192.0.2.0/24 OK\n", "r.regexp", "/x/ OK\n")
			}
			execute(t, n, apply("a 1\n", "a 1\n"))
			attempts := 0
			_, err := n.Execute(t.Context(), apply("a 1\n", "a 2\n"), tables.ExecuteOptions{Check: func(*tables.Plan) error {
				attempts++
				for _, table := range []string{"t", "c"} {
					ban := writeOp(fmt.Sprint("10.0.0.", attempts), "REJECT", tables.Details{Expires: time.Now().Add(time.Hour)})
					ban.Table = table
					execute(t, n, ban)
				}
				if attempts <= 2 {
					execute(t, n, apply([]string{"a 1\n", other}[attempts-1], "a 1\n"))
				}
				return nil
			}})
			if err != nil || execute(t, n, apply("a 1\n", "a 2\n")).Changed {
				t.Errorf("beside %q, the tables are a mixture: %v", other, err)
			}
		})
	}
}

// TestApplyDirectory_WithoutStoredBase ensures that the first apply is as cautious as the history allows.
func TestApplyDirectory_WithoutStoredBase(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		execute(t, n, importOp(t, "", "a 1\n", tables.ImportOptions{}))
		execute(t, n, writeOp("put", "1", tables.Details{}))
		execute(t, n, importOp(t, "", "merged 1\n", tables.ImportOptions{Merge: true}))
		dated := "key,value,expires\na,2,\nfair,1,2099-01-01\n"
		if kept := execute(t, n, directoryOp(t, n, "t.csv", dated)).Applied.Kept; len(kept) != 2 {
			t.Errorf("after a merge: %+v", kept)
		}
		if drift := execute(t, n, directoryOp(t, n, "t", "a 3\n")).Applied.Drift; drift.Len() != 0 || currentTable(n).Len() != 3 {
			t.Errorf("after the dated row was deleted: %+v, %d entries", drift, currentTable(n).Len())
		}

		// The file has adopted this change in an apply of which only a mark is left.
		n = on(newCluster(t, 1).Leader())
		execute(t, n, importOp(t, "", "a 1\n", tables.ImportOptions{}))
		index := execute(t, n, writeOp("a", "4", tables.Details{})).Index
		var backup bytes.Buffer
		if err := n.SaveSnapshot(t.Context(), &backup); err != nil {
			t.Fatal(err)
		}
		op := directoryOp(t, n, "t", "a 5\n")
		op.Marks = map[string]tables.Mark{"t": {Index: index}}
		if drift := execute(t, n, op).Applied.Drift; drift.Len() != 0 {
			t.Errorf("with a mark: %+v", drift)
		}

		// A snapshot file has no history.
		n = on(newCluster(t, 1).Leader())
		execute(t, n, &tables.LoadSnapshot{Snapshot: &backup})
		if drift := execute(t, n, directoryOp(t, n, "t", "a 6\n")).Applied.Drift; drift.Len() != 1 || len(drift.UnknownBase) != 1 {
			t.Errorf("in a new cluster: %+v", drift)
		}
	})
}

// TestApplyDirectory_WatchedTable ensures that only an unedited file of a watched table is skipped, whenever it was exported.
func TestApplyDirectory_WatchedTable(t *testing.T) {
	const first, second, third = "a 1\n", "a 1\nb 1\n", "a 1\nb 1\nc 1\n"
	for name, test := range map[string]struct {
		applied     string // before the last change of the watched file; empty means nothing
		text        string
		force       bool
		wantSkipped bool
	}{
		"unedited":          {applied: second, text: second, wantSkipped: true},
		"never applied":     {text: second, wantSkipped: true},
		"exported again":    {applied: first, text: second, wantSkipped: true},
		"edited":            {applied: second, text: "a 2\nb 1\n"},
		"edited to the old": {applied: second, text: first},
		"edited at once":    {text: "a 2\nb 1\n"},
		"forced":            {applied: second, text: second, force: true},
	} {
		testkit.Simulate(t, func(t *testing.T) {
			n := on(newCluster(t, 1).Leader())
			for _, version := range []string{first, second, third} {
				execute(t, n, importOp(t, "", version, tables.ImportOptions{Way: fsm.WayWatchFile}))
				if version == test.applied {
					execute(t, n, directoryOp(t, n, "t", version))
				}
			}

			op := directoryOp(t, n, "t", test.text)
			op.Force = test.force
			op.IsWatched = func(string) bool { return true }
			applied := execute(t, n, op).Applied // The guard that would refuse a change belongs to the service.
			if table := applied.Tables[0]; table.Skipped != test.wantSkipped || table.Modified == test.wantSkipped || len(applied.Kept) > 0 {
				t.Errorf("%s: %+v", name, applied)
			}
		})
	}
}

// TestApplyDirectory_WatchedAfterForce ensures that the version which the last apply has replaced does not count as an unedited export.
func TestApplyDirectory_WatchedAfterForce(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		execute(t, n, importOp(t, "", "a 1\n", tables.ImportOptions{Way: fsm.WayWatchFile}))
		execute(t, n, directoryOp(t, n, "t", "a 2\n"))
		op := directoryOp(t, n, "t", "a 1\n")
		op.IsWatched = func(string) bool { return true }
		if table := execute(t, n, op).Applied.Tables[0]; table.Skipped {
			t.Errorf("the edit is skipped: %+v", table)
		}
	})
}

func TestApplyDirectory_BesideTemporaryValues(t *testing.T) {
	for _, name := range []string{"t", "t.cidr"} {
		testkit.Simulate(t, func(t *testing.T) {
			n := on(newCluster(t, 1).Leader())
			created := execute(t, n, directoryOp(t, n, name, "192.0.2.1 a\n192.0.2.2 a\n")).Index
			for _, key := range []string{"192.0.2.1", "192.0.2.2"} {
				execute(t, n, writeOp(key, "cover", tables.Details{Expires: time.Now().Add(time.Hour)}))
			}
			applied := execute(t, n, directoryOp(t, n, name, "192.0.2.1 b\n192.0.2.2 a\n")).Applied
			if len(applied.Hidden) != 1 || applied.Hidden[0].Key != "192.0.2.1" || applied.Hidden[0].Value != "cover" {
				t.Errorf("%s: hidden are %+v", name, applied.Hidden)
			}
			for _, index := range []uint64{applied.Index, created} {
				execute(t, n, &tables.UndoChange{Index: index, Guard: allowAll()})
			}
			if table := currentTable(n); table.Permanent().Len() != 0 || table.TemporaryLen() != 2 {
				t.Errorf("%s: the undo has left %d permanent and %d temporary entries", name, table.Permanent().Len(), table.TemporaryLen())
			}
		})
	}
}

func TestApplyDirectory_NotesNeedMemory(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		var text strings.Builder
		for i := range 1000 {
			fmt.Fprintf(&text, "# %s\nu%d ann\n", strings.Repeat("remark", 150), i)
		}
		op := directoryOp(t, n, "t", text.String())
		n.Memory = budget.New(budget.Config{Limit: 1 << 20, InUse: func() int64 { return 0 }}).NewReservation("")
		if _, err := attempt(t.Context(), n, op); !errors.Is(err, budget.ErrExhausted) || currentTable(n) != nil {
			t.Errorf("the apply returns %v", err)
		}
	})
}

// TestApplyDirectory_RevivedRow ensures that an apply ends a dated row again which the file has deleted, and which a restore has brought
// back. If too many applies lie between them for that, it names the row.
func TestApplyDirectory_RevivedRow(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Leader())
		const withRow = "key,value,expires\na,1,\nfair,1,2099-01-01\n"
		execute(t, n, directoryOp(t, n, "t.csv", withRow))
		execute(t, n, writeOp("holiday", "1", tables.Details{Expires: time.Now().Add(time.Hour)}))
		index := execute(t, n, directoryOp(t, n, "t", "a 1\n")).Index
		execute(t, n, &tables.RestoreTable{Table: "t", Index: index - 1})
		execute(t, n, directoryOp(t, n, "t", "a 1\n"))
		if n.Item("t", []byte("fair")).IsTemporary() || !n.Item("t", []byte("holiday")).IsTemporary() {
			t.Error("the apply has not ended exactly the revived row")
		}

		for i := range 40 {
			execute(t, n, directoryOp(t, n, "t", strings.Repeat("a", 1+i%2)+" 1\n"))
		}
		execute(t, n, &tables.RestoreTable{Table: "t", Index: index - 1})
		if hidden := execute(t, n, directoryOp(t, n, "t", "a 1\n")).Applied.Hidden; len(hidden) != 1 || hidden[0].Key != "fair" {
			t.Errorf("without the row, hidden are %+v", hidden)
		}
		if hidden := execute(t, n, directoryOp(t, n, "t.csv", withRow)).Applied.Hidden; len(hidden) != 0 {
			t.Errorf("with the row, hidden are %+v", hidden)
		}
	})
}
