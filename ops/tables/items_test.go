package tables_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

func execute(t testing.TB, n tables.Node, op tables.Operation) tables.Result {
	t.Helper()
	result, err := n.Execute(t.Context(), op, tables.ExecuteOptions{})
	if err != nil {
		t.Fatalf("%T: %v", op, err)
	}
	return result
}

func writeOp(key, value string, details tables.Details) *tables.WriteEntry {
	op := &tables.WriteEntry{Table: "t", Key: []byte(key), Details: details}
	if value != "" {
		op.Value = []byte(value)
	}
	return op
}

// importOp returns the import of a file into the table t.
func importOp(t testing.TB, name, text string, opts tables.ImportOptions) *tables.ImportTable {
	t.Helper()
	file, err := tablefile.Load(strings.NewReader(text), name, opts.Type, dict.SourceOptions{}, tablefile.Options{})
	if err != nil {
		t.Fatal(err)
	}
	opts.Force = true
	opts.Annotations = file.Annotations
	return &tables.ImportTable{Table: "t", Options: opts, Entries: file.All()}
}

func currentTable(n tables.Node) *fsm.Table {
	table, _ := n.FSM().State().Table("t")
	return table
}

func allowAll() tables.Guard {
	return tables.Guard{
		Table: func(string) error { return nil },
		Key:   func(string, []byte) error { return nil },
	}
}

// A bufferSink receives a raft snapshot.
type bufferSink struct {
	raft.DiscardSnapshotSink
	bytes.Buffer
}

func (s *bufferSink) Write(p []byte) (int, error) { return s.Buffer.Write(p) }

// restoredCopy returns a state machine that has read a raft snapshot of another one.
func restoredCopy(t *testing.T, machine *fsm.FSM) *fsm.FSM {
	t.Helper()
	snapshot, err := machine.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var sink bufferSink
	if err := snapshot.Persist(&sink); err != nil {
		t.Fatal(err)
	}
	restored := fsm.New(fsm.Options{})
	if err := restored.Restore(io.NopCloser(&sink.Buffer)); err != nil {
		t.Fatal(err)
	}
	return restored
}

// TestItems_NoMetadataLeft ensures that a table pays for metadata only while it has some.
func TestItems_NoMetadataLeft(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "a 1\nb 2\n", tables.ImportOptions{}))
		plain := node.FSM().State().Tables()[0]
		size := node.FSM().State().Size()

		execute(t, node, writeOp("a", "1", tables.Details{Note: new("note")}))
		execute(t, node, writeOp("b", "3", tables.Details{Expires: time.Now().Add(time.Hour)}))
		if node.FSM().State().Size() <= size {
			t.Error("the memory limit does not count the metadata")
		}
		execute(t, node, writeOp("a", "1", tables.Details{Note: new("")}))
		execute(t, node, writeOp("b", "", tables.Details{OnlyTemporary: true}))
		got := node.FSM().State().Tables()[0]
		if currentTable(node).HasMetadata() || got.Digest != plain.Digest || node.FSM().State().Size() != size {
			t.Errorf("got %+v, want it like %+v", got, plain)
		}
	})
}

// TestExpiry_AcrossFailover ensures that a temporary value ends once and on time, although the leader that has stored it is gone.
func TestExpiry_AcrossFailover(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		first := c.Leader()
		execute(t, on(first), importOp(t, "", "a old\n", tables.ImportOptions{}))
		expires := time.Now().Add(4 * time.Second).Truncate(time.Second)
		execute(t, on(first), writeOp("a", "holiday", tables.Details{Expires: expires}))
		execute(t, on(first), writeOp("renewed", "ban", tables.Details{Expires: expires}))
		execute(t, on(first), writeOp("renewed", "ban", tables.Details{Expires: expires.Add(time.Hour)}))
		execute(t, on(first), importOp(t, "", "a new\n", tables.ImportOptions{}))
		first.Kill()
		c.Leader()
		first.Start()

		want := model{"a": {value: "new"}, "renewed": {temporaryValue: "ban"}}
		for _, node := range c.Nodes {
			testkit.Eventually(t, "the expiry", func() error {
				if table := currentTable(on(node)); table == nil || !maps.Equal(modelOf(table), want) {
					return errors.New("the entry has not expired")
				}
				return nil
			})
			records, _ := node.FSM().History().Records(node.FSM().State(), "t")
			expiries := slices.DeleteFunc(slices.Clone(records), func(r fsm.Record) bool { return r.Way != fsm.WayExpiry })
			if len(expiries) != 1 || expiries[0].ByCache() || string(expiries[0].Old) != "holiday" {
				t.Fatalf("%s has the expiries %+v", node.Name(), expiries)
			}
			if expiries[0].Time.Before(expires) {
				t.Errorf("the entry expired at %v, before %v", expiries[0].Time, expires)
			}
		}

		_, err := on(c.Leader()).Execute(t.Context(), &tables.UndoEntry{Table: "t", Key: []byte("a")}, tables.ExecuteOptions{})
		if !errors.Is(err, clustererr.ErrRefused) {
			t.Errorf("undo of the expiry: %v", err)
		}
	})
}

// TestItems_OlderNode ensures that nothing reaches the log that a node of a lower command level could not apply.
func TestItems_OlderNode(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2, func(config *cluster.Config) { config.CommandLevel = 5 })
		node := on(c.Leader())
		execute(t, node, importOp(t, "", "a 1\n", tables.ImportOptions{}))
		execute(t, node, &tables.AlterTable{Command: &fsm.Create{Table: "nets", Type: dict.TypeCIDR}})
		for _, op := range []tables.Operation{
			writeOp("a", "1", tables.Details{Note: new("note")}),
			writeOp("a", "2", tables.Details{Expires: time.Now().Add(time.Hour)}),
			importOp(t, "t.csv", "key,value,note\na,1,note\n", tables.ImportOptions{}),
			&tables.WriteEntry{Table: "nets", Key: []byte("192.0.2.1"), Value: []byte("OK")},
		} {
			_, err := node.Execute(t.Context(), op, tables.ExecuteOptions{})
			if !errors.Is(err, opresult.ErrUpgradeNeeded) || !strings.Contains(err.Error(), " runs version ") {
				t.Errorf("%+v: %v", op, err)
			}
		}
		select {
		case <-node.FSM().ItemsUsed():
			t.Error("the log has items")
		default:
		}
	})
}

// TestUndoChange_KeepModified ensures that the rest of an import can be undone after one of its entries has changed again,
// whether the history has it as single entries or as a whole.
func TestUndoChange_KeepModified(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		for name, filler := range map[string]string{"whole": "", "entries": "z " + strings.Repeat("z", 100) + "\n"} {
			execute(t, node, importOp(t, "", "a 1\nb 1\n"+filler, tables.ImportOptions{}))
			want := modelOf(currentTable(node))
			imported := execute(t, node, importOp(t, "", "a 2\nb 2\nc 2\n"+filler, tables.ImportOptions{}))
			execute(t, node, writeOp("b", "later", tables.Details{}))

			_, err := node.Execute(t.Context(), &tables.UndoChange{Index: imported.Index, Guard: allowAll()}, tables.ExecuteOptions{})
			if !errors.Is(err, opresult.ErrChanged) {
				t.Errorf("%s: undo of everything: %v", name, err)
			}
			undone := execute(t, node, &tables.UndoChange{Index: imported.Index, Guard: allowAll(), KeepModified: true}).Undone
			want["b"] = modelEntry{value: "later"}
			if got := modelOf(currentTable(node)); undone.Entries != 2 || undone.Kept != 1 || !maps.Equal(got, want) {
				t.Errorf("%s: %+v left %v", name, undone, got)
			}
		}
	})
}

// TestImport_OnlyTemporaryValueDiffers ensures that an import which replaces a whole table also changes a temporary value whose note
// and expiry stay the same.
func TestImport_OnlyTemporaryValueDiffers(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		n := on(newCluster(t, 1).Nodes[0])
		expires := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
		for _, value := range []string{"ann@example.com", "bob@example.com"} {
			text := fmt.Sprintf("key,value,expires\nsales,%s,\naway,%s,%s\n", value, value, expires)
			execute(t, n, importOp(t, "t.csv", text, tables.ImportOptions{}))
			if got := n.Item("t", []byte("away")).Temporary.Value; string(got) != value {
				t.Errorf("the temporary value is %s, want %s", got, value)
			}
		}
	})
}
