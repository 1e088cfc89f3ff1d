package history_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/internal/snapshot"
)

// A machine drives a state machine as raft would. The tests use real commands, so that the history gets the records that it gets in
// production.
type machine struct {
	t     testing.TB
	f     *fsm.FSM
	index uint64
	time  time.Time // of the next log entry
	logs  []*fsm.LogEntry
}

func newMachine(t testing.TB) *machine { return &machine{t: t, f: fsm.New(fsm.Options{})} }

// do applies a command, which may be refused.
func (m *machine) do(c fsm.Command) fsm.Result {
	m.t.Helper()
	m.index++
	c.ID = fsm.WriteID{Session: fsm.ID{1}, Seq: m.index}
	log := &fsm.LogEntry{Index: m.index, Term: 1, AppendedAt: m.time, Data: fsm.EncodeCommand(&c)}
	m.logs = append(m.logs, log)
	result, ok := m.f.Apply(log).(fsm.Result)
	if !ok {
		m.t.Fatalf("entry %d: %v", m.index, m.f.Err())
	}
	return result
}

func (m *machine) create(name string) {
	m.t.Helper()
	m.mustDo(fsm.Origin{}, &fsm.Create{Table: name, Type: dict.TypeHash})
}

func (m *machine) put(table, key, value string) {
	m.t.Helper()
	m.putAs(fsm.Origin{}, table, key, value)
}

func (m *machine) rename(from, to string) fsm.Result {
	m.t.Helper()
	return m.do(fsm.Command{Origin: fsm.Origin{Node: "mx1", Way: fsm.WayCommand}, Body: &fsm.Rename{Table: from, To: to}})
}

// stageParts creates the stage with the ID 7.
func (m *machine) stageParts(parts ...fsm.StagePart) {
	m.t.Helper()
	m.mustDo(fsm.Origin{}, &fsm.StageChunk{ID: fsm.ID{7}, Number: 1, Parts: parts})
}

func hashPart(table string, entries map[string]string) fsm.StagePart {
	return fsm.StagePart{Table: table, Type: dict.TypeHash, Blocks: packedtest.Blocks(entries)}
}

// replace imports so many entries of 10 KB into a table, and returns its version.
func (m *machine) replace(table string, count int) uint64 {
	m.t.Helper()
	m.importAll(fsm.Origin{}, table, entries(count, 10_000, ""))
	return m.index
}

var (
	desk   = fsm.Origin{Node: "n1", Way: fsm.WayCommand, Token: "desk"}
	script = fsm.Origin{Node: "n1", Way: fsm.WayCommand, Token: "script"}
	syncer = fsm.Origin{Node: "n1", Way: fsm.WayServer}
)

// entries returns count entries whose values have size bytes and begin with tag.
func entries(count, size int, tag string) map[string]string {
	all := map[string]string{}
	for i := range count {
		all[fmt.Sprintf("%06d", i)] = tag + strings.Repeat("x", size-len(tag))
	}
	return all
}

func digestText(t *fsm.Table) string {
	if t == nil {
		return "none"
	}
	return t.Digest().String()
}

func (m *machine) table(name string) *fsm.Table {
	t, _ := m.f.State().Table(name)
	return t
}

func (m *machine) mustDo(origin fsm.Origin, body fsm.Body) {
	m.t.Helper()
	r := m.do(fsm.Command{Origin: origin, Body: body})
	if r.Status != fsm.Applied {
		m.t.Fatalf("%T: %+v", body, r)
	}
}

// putAs writes one entry for an origin.
func (m *machine) putAs(origin fsm.Origin, table, key, value string) {
	m.t.Helper()
	op := fsm.Op{Way: origin.Way, Table: table, Key: []byte(key), Value: []byte(value)}
	m.mustDo(origin, &fsm.Write{Ops: []fsm.Op{op}})
}

// importAll replaces all entries of a table.
func (m *machine) importAll(origin fsm.Origin, table string, all map[string]string) {
	m.t.Helper()
	m.stageParts(hashPart(table, all))
	m.mustDo(origin, &fsm.StageCommit{ID: fsm.ID{7}})
}

// importDifference imports some entries into a table, one by one.
func (m *machine) importDifference(origin fsm.Origin, table string, changed map[string]string) {
	m.t.Helper()
	m.stageParts(hashPart(table, changed))
	m.mustDo(origin, &fsm.StageCommit{ID: fsm.ID{7}, IfVersion: m.table(table).Version})
}

// editTables writes the same entries to several tables atomically.
func (m *machine) editTables(origin fsm.Origin, changed map[string]string, tables ...string) {
	m.t.Helper()
	var parts []fsm.StagePart
	for _, name := range tables {
		parts = append(parts, hashPart(name, nil), hashPart(name, nil), hashPart(name, changed))
	}
	m.stageParts(parts...)
	m.mustDo(origin, &fsm.StageEdit{ID: fsm.ID{7}})
}

// wantVersion checks that the history has a table as it was at an index.
func (m *machine) wantVersion(table string, index uint64, want *fsm.Table) {
	m.t.Helper()
	got, ok := m.f.History().At(m.f.State(), table, index)
	if !ok || digestText(got) != digestText(want) {
		m.t.Errorf("table %s at %d: known %v, digest %s, want %s", table, index, ok, digestText(got), digestText(want))
	}
}

// knows reports whether the history knows a table as it was at an index.
func (m *machine) knows(table string, index uint64) bool {
	m.t.Helper()
	_, ok := m.f.History().At(m.f.State(), table, index)
	return ok
}

// A sink is an fsm.SnapshotSink in memory.
type sink struct{ bytes.Buffer }

func (s *sink) ID() string    { return "test" }
func (s *sink) Close() error  { return nil }
func (s *sink) Cancel() error { return nil }

// restarted returns an FSM with the limits of f that has only a raft snapshot of f.
func restarted(t *testing.T, f *fsm.FSM) *fsm.FSM {
	t.Helper()
	s, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var file sink
	if err := s.Persist(&file); err != nil {
		t.Fatal(err)
	}
	// The head must have no other fields than these, because a reader refuses unknown ones.
	var head struct{ Index, Term, Created, Node, Program, Tables, Sessions, Stages any }
	in, err := snapshot.NewReader(bytes.NewReader(file.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	if err := in.Head(&head, func(io.Reader) {}); err != nil {
		t.Fatal(err)
	}
	next := fsm.New(fsm.Options{})
	next.History().SetLimits(f.History().Limits())
	if err := next.Restore(&file); err != nil {
		t.Fatal(err)
	}
	return next
}
