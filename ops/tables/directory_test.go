package tables_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/dict/testkit"
	"postraft/ops/tables"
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

// TestApplyDirectory_ConcurrentWriter ensures that an entry which arrives between the plan and the commit is not lost unseen.
func TestApplyDirectory_ConcurrentWriter(t *testing.T) {
	for _, text := range []string{"a 1\n", "# note\na 1\n"} {
		testkit.Simulate(t, func(t *testing.T) {
			n := on(newCluster(t, 1).Leader())
			execute(t, n, directoryOp(t, n, "t", text))
			var drifts []int
			_, err := n.Execute(t.Context(), directoryOp(t, n, "t", "a 2\n", "u", "a 1\n"), tables.ExecuteOptions{Check: func(p *tables.Plan) error {
				if drift := p.CheckDrift(); drift != nil {
					drifts = append(drifts, drift.Len())
					return tables.ErrChanged
				}
				execute(t, n, writeOp("late", "1", tables.Details{}))
				return nil
			}})
			if _, isCreated := n.FSM().State().Table("u"); !errors.Is(err, tables.ErrChanged) || len(drifts) != 1 || isCreated {
				t.Errorf("%q: %v; drifts %v; created %v", text, err, drifts, isCreated)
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
		if reverts := result.Applied.Reverts; err != nil || len(reverts) != 1 || reverts[0].Key != "other" {
			t.Errorf("%v: %+v", err, reverts)
		}
	})
}

// TestApplyDirectory_OlderNode ensures that an apply works during an upgrade, and that an undo which cannot work says so.
func TestApplyDirectory_OlderNode(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newWith(t, 2, func(config *cluster.Config) { config.CommandLevel = 6 }).Leader())
		execute(t, n, directoryOp(t, n, "t", "a 1\n"))
		index := execute(t, n, directoryOp(t, n, "t", "# note\na 2\n", "new.cidr", "192.0.2.0/24 OK\n")).Index
		if item := n.Item("t", []byte("a")); string(item.Permanent.Value) != "2" || item.Permanent.Note != "note" {
			t.Errorf("the item is %+v", item)
		}
		guard := tables.Guard{Table: func(string) error { return nil }, Key: func(string, []byte) error { return nil }}
		_, err := attempt(t.Context(), n, &tables.UndoChange{Index: index, Guard: guard})
		if _, exists := n.FSM().State().Table("new"); !errors.Is(err, tables.ErrUpgradeNeeded) || !exists {
			t.Errorf("the undo returns %v; the table exists: %v", err, exists)
		}
	})
}
