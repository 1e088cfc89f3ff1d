package tables_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/csvtable"
	"postraft/dict/tablefile"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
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

// A modelEntry is what the manual promises for one key, written without dict.Item.
type modelEntry struct {
	value, note                   string
	temporaryValue, temporaryNote string
}

type model map[string]modelEntry

func (m model) set(key string, entry modelEntry) {
	m[key] = entry
	if entry == (modelEntry{}) {
		delete(m, key)
	}
}

func modelOf(table *fsm.Table) model {
	m := model{}
	for key, value := range table.All() {
		item := table.Item(key)
		entry := modelEntry{
			value:          string(item.Permanent.Value),
			note:           item.Permanent.Note,
			temporaryValue: string(item.Temporary.Value),
			temporaryNote:  item.Temporary.Note,
		}
		if !bytes.Equal(value, item.Current().Value) {
			entry.note = "the lookup disagrees with the item"
		}
		m[string(key)] = entry
	}
	return m
}

// An itemScenario makes random changes to the table t and to its model.
type itemScenario struct {
	*testing.T
	node   tables.Node
	random *rand.Rand
	want   model
	past   map[uint64]model // by raft index
}

func (s *itemScenario) key() string   { return fmt.Sprint("k", s.random.IntN(12)) }
func (s *itemScenario) value() string { return fmt.Sprintf("v%d@x", s.random.IntN(4)) }

func (s *itemScenario) write() tables.Operation {
	key, value := s.key(), s.value()
	entry := s.want[key]
	var details tables.Details
	note := &entry.note
	switch s.random.IntN(6) {
	case 0:
		entry, value = modelEntry{}, ""
	case 1:
		entry, value = modelEntry{value: entry.value, note: entry.note}, ""
		details.OnlyTemporary = true
	case 2, 3:
		if entry.temporaryValue == "" {
			entry.temporaryNote = entry.note
		}
		entry.temporaryValue = value
		details.Expires = time.Now().Add(time.Hour)
		note = &entry.temporaryNote
	default:
		if entry.value == "" {
			entry.note = entry.temporaryNote
		}
		entry = modelEntry{value: value, note: entry.note}
	}
	if value != "" && s.random.IntN(2) == 0 {
		*note = []string{"", "one", "two"}[s.random.IntN(3)]
		details.Note = new(*note)
	}
	s.want.set(key, entry)

	op := writeOp(key, value, details)
	switch s.random.IntN(3) {
	case 0:
		op.Accept = func([]byte) bool { return true }
	case 1:
		return &tables.EditEntries{Edits: []tables.Edit{{Table: "t", Key: op.Key, Value: op.Value, Details: details}}}
	}
	return op
}

func (s *itemScenario) importCSV() tables.Operation {
	merge := s.random.IntN(2) == 0
	annotated := s.random.IntN(2) == 0
	text := "key,value,note,expires\n"
	for i := range 12 {
		key := fmt.Sprint("k", i)
		entry := s.want[key]
		switch {
		case s.random.IntN(3) > 0:
			entry.value = s.value()
			note := ""
			if annotated && s.random.IntN(3) == 0 {
				note = "imported"
				entry.note = note
			}
			text += fmt.Sprintf("%s,%s,%s,\n", key, entry.value, note)
		case !merge:
			entry.value, entry.note = "", ""
		}
		if annotated && s.random.IntN(6) == 0 {
			entry.temporaryValue, entry.temporaryNote = s.value(), "fair"
			text += fmt.Sprintf("%s,%s,fair,2h\n", key, entry.temporaryValue)
		}
		s.want.set(key, entry)
	}
	return importOp(s, "t.csv", text, tables.ImportOptions{Merge: merge})
}

func (s *itemScenario) replace() tables.Operation {
	for key, entry := range s.want {
		entry.value = strings.Replace(entry.value, "v0@x", "v1@x", 1)
		entry.temporaryValue = strings.Replace(entry.temporaryValue, "v0@x", "v1@x", 1)
		s.want[key] = entry
	}
	return &tables.ReplaceRecipient{
		Request:    tables.Replacement{Old: "v0@x", New: "v1@x"},
		SkipReason: func(string) string { return "" },
	}
}

func (s *itemScenario) restore() tables.Operation {
	indexes := slices.Sorted(maps.Keys(s.past))
	index := indexes[s.random.IntN(len(indexes))]
	s.want = maps.Clone(s.past[index])
	return &tables.RestoreTable{Table: "t", Index: index}
}

func (s *itemScenario) check(what string) {
	s.Helper()
	if got := modelOf(currentTable(s.node)); !maps.Equal(got, s.want) {
		s.Fatalf("after %s:\n got %v\nwant %v", what, got, s.want)
	}
	s.past[s.node.FSM().State().Index] = maps.Clone(s.want)
}

func (s *itemScenario) step() {
	before := maps.Clone(s.want)
	steps := []func() tables.Operation{s.write, s.write, s.write, s.write, s.importCSV, s.importCSV, s.replace, s.restore}
	op := steps[s.random.IntN(len(steps))]()
	result := execute(s, s.node, op)
	s.check(fmt.Sprintf("%T %+v", op, op))

	if !maps.Equal(before, s.want) && s.random.IntN(4) == 0 {
		execute(s, s.node, &tables.UndoChange{Index: result.Index, Guard: allowAll()})
		s.want = before
		s.check(fmt.Sprintf("the undo of %T %+v", op, op))
	}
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

// TestItems_LikeModel ensures that every way to write treats notes and temporary values as the manual says, and that the history,
// raft's snapshots, snapshot files and CSV preserve them.
func TestItems_LikeModel(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		s := &itemScenario{T: t, node: node, random: rand.New(rand.NewPCG(54, 1)), want: model{}, past: map[uint64]model{}}
		execute(t, node, s.importCSV())
		s.check("the first import")
		for range 400 {
			s.step()
		}
		execute(t, node, writeOp("k0", "last@x", tables.Details{Note: new("kept"), Expires: time.Now().Add(time.Hour)}))
		s.want = modelOf(currentTable(node))

		restored := restoredCopy(t, node.FSM())
		for index, want := range s.past {
			table, known := restored.History().At(restored.State(), "t", index)
			if !known || !maps.Equal(modelOf(table), want) {
				t.Fatalf("after a raft snapshot, the history has another table at index %d (known: %t)", index, known)
			}
		}

		var file, csv bytes.Buffer
		table := currentTable(node)
		if err := node.SaveSnapshot(t.Context(), &file); err != nil {
			t.Fatal(err)
		}
		if err := csvtable.Write(&csv, csvtable.ItemRows(table.WithItems(table.All())), 0); err != nil {
			t.Fatal(err)
		}
		for what, op := range map[string]tables.Operation{
			"a snapshot file": &tables.LoadSnapshot{Snapshot: &file},
			"CSV":             importOp(t, "t.csv", csv.String(), tables.ImportOptions{}),
		} {
			execute(t, node, &tables.AlterTable{Command: &fsm.Drop{Table: "t"}})
			execute(t, node, op)
			s.check(what)
		}
	})
}

// TestItems_NoMetadataLeft ensures that a table pays for metadata only while it has some.
func TestItems_NoMetadataLeft(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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
		if !errors.Is(err, cluster.ErrRefused) {
			t.Errorf("undo of the expiry: %v", err)
		}
	})
}

// TestItems_OlderNode ensures that nothing reaches the log that an older node could not apply.
func TestItems_OlderNode(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 2, func(config *cluster.Config) { config.CommandLevel = fsm.Level - 1 })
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
			if !errors.Is(err, tables.ErrUpgradeNeeded) || !strings.Contains(err.Error(), c.Nodes[1].Name()) {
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
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		for name, filler := range map[string]string{"whole": "", "entries": "z " + strings.Repeat("z", 100) + "\n"} {
			execute(t, node, importOp(t, "", "a 1\nb 1\n"+filler, tables.ImportOptions{}))
			want := modelOf(currentTable(node))
			imported := execute(t, node, importOp(t, "", "a 2\nb 2\nc 2\n"+filler, tables.ImportOptions{}))
			execute(t, node, writeOp("b", "later", tables.Details{}))

			_, err := node.Execute(t.Context(), &tables.UndoChange{Index: imported.Index, Guard: allowAll()}, tables.ExecuteOptions{})
			if !errors.Is(err, tables.ErrChanged) {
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
