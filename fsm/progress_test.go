package fsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict"
)

// restored returns a new FSM that has restored a snapshot of f.
func restored(t *testing.T, f *FSM) *FSM {
	t.Helper()
	var notified uint64
	other := New(Options{OnApplied: func(index uint64) { notified = index }})
	if err := other.Restore(io.NopCloser(bytes.NewReader(persist(t, f)))); err != nil || notified != f.State().Index {
		t.Fatalf("restore: %v; OnApplied got %d, want %d", err, notified, f.State().Index)
	}
	return other
}

// newerFeatures names what an FSM has used that raises the format of its data directory.
func newerFeatures(f *FSM) string {
	var used []string
	select {
	case <-f.ItemsUsed():
		used = append(used, "items")
	default:
	}
	if f.BaseUsed() {
		used = append(used, "base")
	}
	return strings.Join(used, " ")
}

// TestFSM_NewerFeatures ensures that a downgrade is barred exactly when the log or a snapshot has something that it could not read.
func TestFSM_NewerFeatures(t *testing.T) {
	for want, part := range map[string]StagePart{
		"":      hashPart("other", nil),
		"items": temporaryPart("t", numbered(0, 1)),
		"base":  {Table: "t", Type: TypeBase},
	} {
		m := newMachine(t)
		m.chunk(ID{1}, 1, hashPart("t", nil), part)
		staged := restored(t, m.f)
		m.do(Command{Body: &StageCommit{ID: ID{1}}})
		for from, f := range map[string]*FSM{"the log": m.f, "a snapshot of the stage": staged, "a snapshot of the table": restored(t, m.f)} {
			if got := newerFeatures(f); got != want {
				t.Errorf("%s has used %q, want %q", from, got, want)
			}
		}
	}
}

// TestFSM_Together ensures that the history says how many tables a command has changed, also after a snapshot. An undo relies on that.
func TestFSM_Together(t *testing.T) {
	m := newFilledMachine(t)
	previous := tableOf(m.f, "t").Version
	m.chunk(ID{2}, 1, hashPart("t", nil), hashPart("new", nil))
	if result := m.do(Command{Body: &StageCommit{ID: ID{2}, Restore: true, DropOthers: true}}); result.PreviousVersion != previous {
		t.Errorf("%+v, want the previous version %d", result, previous)
	}
	m.commitUpdates(testUpdate{name: "t", entries: numbered(0, 2)}, testUpdate{name: "new", entries: numbered(0, 1)})
	m.put("t", "k", "v")
	for _, f := range []*FSM{m.f, restored(t, m.f)} {
		records, _ := f.History().Records(f.State(), "t")
		var together []uint32
		for _, record := range records {
			together = append(together, record.Together)
		}
		if want := []uint32{2, 3, 2, 2, 0}; !slices.Equal(together, want) {
			t.Errorf("the records say %v, want %v", together, want)
		}
	}

	// A snapshot file can be empty.
	m.chunk(ID{3}, 1)
	m.do(Command{Body: &StageCommit{ID: ID{3}, Restore: true, DropOthers: true}})
	if tables := m.f.State().Tables(); len(tables) != 0 {
		t.Errorf("the restore of no tables leaves %v", tables)
	}
}

// TestFSM_WaitIndex ensures that a wait ends with exactly its entry, with its context, or when no entry can be applied any more.
func TestFSM_WaitIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		wait := func(index uint64) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return m.f.WaitIndex(ctx, index)
		}
		time.AfterFunc(time.Second, func() { m.create("t") })
		if err := wait(1); err != nil || tableOf(m.f, "t") == nil {
			t.Errorf("an entry that arrives: %v", err)
		}
		if err := wait(2); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an entry that does not arrive: %v", err)
		}
		for id, want := range map[WriteID]bool{{Session: ID{1}, Seq: 1}: true, {Session: ID{1}, Seq: 2}: false, {}: false} {
			if _, isKnown := m.f.Outcome(id); isKnown != want {
				t.Errorf("the outcome of %v is known: %t", id, isKnown)
			}
		}
		m.f.Apply(&LogEntry{Index: 2, Term: 1, Data: []byte{0xff}})
		if err := wait(2); !errors.Is(err, ErrUnreadable) {
			t.Errorf("an unreadable entry: %v", err)
		}
	})
}

// TestFSM_KeptCheckpoints ensures that every node keeps its checkpoints at the same indexes, so that they can be compared.
func TestFSM_KeptCheckpoints(t *testing.T) {
	var logs []*LogEntry
	for i := range uint64(10*4096 + 1) {
		logs = append(logs, &LogEntry{Index: i + 1, Term: 1, IsInternal: true})
	}
	f := New(Options{})
	f.ApplyBatch(logs)
	if kept := f.Checkpoints(); len(kept) != 9 || kept[0].Index != 3*4096 || kept[8].Index != 10*4096+1 {
		t.Errorf("the checkpoints are %v", kept)
	}
}

// TestReadSnapshot_FirstFormat ensures that a snapshot of the first release is read, unless it is cut short.
func TestReadSnapshot_FirstFormat(t *testing.T) {
	content, err := os.ReadFile("testdata/format0.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	if s, err := ReadSnapshot(bytes.NewReader(content)); err != nil || len(s.State.Tables()) == 0 {
		t.Errorf("%+v, %v", s, err)
	}
	if _, err := ReadSnapshot(bytes.NewReader(content[:len(content)-1])); !errors.Is(err, ErrBadSnapshot) {
		t.Errorf("without its last byte: %v", err)
	}
}

// TestSnapshot_WriteOrder ensures that raft's snapshot tells in which order a cache was written, and tells nothing of other tables.
func TestSnapshot_WriteOrder(t *testing.T) {
	m := newFilledMachine(t)
	m.cached("cache", dict.Settings{MaxEntries: 9})
	m.put("cache", "b", "1")
	m.put("cache", "a", "2")
	s, err := ReadSnapshot(bytes.NewReader(persist(t, m.f)))
	if err != nil {
		t.Fatal(err)
	}
	for table, want := range map[string]string{"cache": "ba", "t": "", "missing": ""} {
		if got := bytes.Join(s.WriteOrder(table), nil); string(got) != want {
			t.Errorf("%s: %q, want %q", table, got, want)
		}
	}
}

// TestFSM_WriteToSeveralTables ensures that each operation of one command reaches its own table.
func TestFSM_WriteToSeveralTables(t *testing.T) {
	m := newFilledMachine(t)
	write := &Write{}
	for i, table := range []string{"t", "t", "other", "t"} {
		write.Ops = append(write.Ops, Op{Table: table, Key: fmt.Append(nil, i), Value: []byte(table)})
	}
	m.do(Command{Body: write})
	for _, op := range write.Ops {
		m.want(op.Table, string(op.Key), op.Table)
	}
}

// TestFSM_RestoreSameIndex ensures that a snapshot replaces a state of the same index, which may have diverged.
func TestFSM_RestoreSameIndex(t *testing.T) {
	right, wrong := newFilledMachine(t), newFilledMachine(t)
	right.put("t", "k", "right")
	wrong.put("t", "k", "wrong")
	if err := wrong.f.Restore(io.NopCloser(bytes.NewReader(persist(t, right.f)))); err != nil {
		t.Fatal(err)
	}
	wrong.want("t", "k", "right")
	if !bytes.Equal(persist(t, wrong.f), persist(t, right.f)) {
		t.Error("the history or the sessions differ from those in the snapshot")
	}
}

// TestFSM_RestoreDropsStages ensures that a node which catches up by a snapshot forgets a stage that was aborted meanwhile. Otherwise a
// late commit would change the tables of that node alone.
func TestFSM_RestoreDropsStages(t *testing.T) {
	id := ID{7}
	leader := newMachine(t)
	follower := newMachine(t)
	for _, m := range []*machine{leader, follower} {
		m.create("t")
		m.load(id, "t", map[string]string{"k": "aborted"})
	}
	leader.do(Command{Body: &StageAbort{ID: id}})
	if err := follower.f.Restore(io.NopCloser(bytes.NewReader(persist(t, leader.f)))); err != nil {
		t.Fatal(err)
	}

	leader.do(Command{Body: &StageCommit{ID: id}})
	lateCommit := leader.logs[len(leader.logs)-1]
	if result, ok := follower.f.Apply(lateCommit).(Result); !ok || result.Status != NoStage {
		t.Errorf("got %+v, want the status NoStage", result)
	}
	follower.want("t", "k", "")
}

// TestFSM_RecordsDrop ensures that the history tells the drop of a table from its replacement. It evicts the records of dropped tables first.
func TestFSM_RecordsDrop(t *testing.T) {
	m := newMachine(t)
	m.importParts(hashPart("t", numbered(0, 1)))
	m.do(Command{Body: &Drop{Table: "t"}})
	records, _ := m.f.History().Records(m.f.State(), "t")
	if len(records) != 2 || records[0].Dropped || !records[1].Dropped {
		t.Errorf("the records are %+v, want an import and a drop", records)
	}
}
