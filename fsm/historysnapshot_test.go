package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/dict/testkit"
	"postraft/fsm/internal/wire"
)

// restarted returns an FSM with the limits of f that has only a raft snapshot of f.
func restarted(t *testing.T, f *FSM) *FSM {
	t.Helper()
	var file bytes.Buffer
	s, err := f.Snapshot()
	if err != nil || s.(*snapshot).write(&file) != nil {
		t.Fatal("no snapshot: ", err)
	}
	// Version 1.0 refuses unknown fields in the head.
	var head struct{ Index, Term, Created, Node, Program, Tables, Sessions, Stages any }
	former := json.NewDecoder(bytes.NewReader(file.Bytes()[len(snapshotMagic)+1+4:]))
	former.DisallowUnknownFields()
	if err := former.Decode(&head); err != nil {
		t.Fatal(err)
	}
	next := New(Options{})
	next.history.historyLimits = f.history.historyLimits
	if err := next.Restore(io.NopCloser(&file)); err != nil {
		t.Fatal(err)
	}
	return next
}

// historyText returns all that f knows of the past of a table.
func historyText(f *FSM, table string) string {
	records, begin := f.History().Records(f.State(), table)
	text := fmt.Sprintf("%d changes after %d: %s", len(records), begin, wire.JSON(records))
	for _, r := range records {
		if t := r.Before; t != nil {
			text += fmt.Sprint(t.Digest(), t.Type, t.Version, t.Settings, r.Together)
		}
	}
	return text
}

// TestHistory_EqualOnAllNodes ensures that neither restarts nor the size of raft's batches change the history.
func TestHistory_EqualOnAllNodes(t *testing.T) {
	t.Parallel()
	m, other := newMachine(t), New(Options{})
	for _, f := range []*FSM{m.f, other} {
		f.history.maxChanges, f.history.maxOlder = 20_000, 40_000
	}
	names, random := []string{"a", "b", "c"}, rand.New(rand.NewPCG(1, 2))
	for range testkit.Size(40, 100) {
		for range 30 {
			switch name, n := names[random.IntN(3)], random.IntN(30); n {
			case 0:
				m.replace(name, random.IntN(3))
			case 1:
				m.do(Command{Body: &Drop{name}})
			case 2, 3, 4:
				m.rename(name, names[random.IntN(3)])
			case 5:
				m.create(name)
			default:
				m.do(Command{Origin: Origin{Node: "n1", Token: "desk"}, Body: &Write{Ops: []Op{{Kind: OpKind(n % 2),
					Way: Way(random.IntN(3)), Table: name, Key: fmt.Append(nil, n%5), Value: []byte("\xffvv")[:n%3]}}}})
			}
		}
		other.ApplyBatch(m.logs)
		other = restarted(t, other)
		for _, name := range names {
			if got, want := historyText(other, name), historyText(m.f, name); got != want {
				t.Fatalf("table %s at %d:\n got %.200s\nwant %.200s", name, m.index, got, want)
			}
		}
	}
}

// TestHistory_WhatGoesFirst ensures that caches push out no change of a person, and that changes of the last 30 days outlive
// older ones.
func TestHistory_WhatGoesFirst(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.f.history.maxChanges = 100 * (recordOverhead + 3)
	write := func(table string, way Way, day, count int) {
		m.create(table)
		for range count {
			m.index++
			m.f.Apply(&raft.Log{Index: m.index, Term: 1, AppendedAt: time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC),
				Data: EncodeCommand(&Command{ID: WriteID{ID{2}, m.index},
					Body: &Write{Ops: []Op{{Way: way, Table: table, Key: []byte("k"), Value: []byte("v")}}}})})
		}
	}
	want := func(table string, count int) {
		t.Helper()
		if got := bytes.Count([]byte(historyText(m.f, table)), []byte(`"command"`)); got != count {
			t.Errorf("table %s has %d changes of people, want %d", table, got, count)
		}
	}
	write("old", WayCommand, 1, 20)
	write("virtual", WayCommand, 40, 70)
	write("verify", WayCommand, 40, 1)
	before := m.index
	write("verify", WayProxywrite, 41, 1000)
	want("old", 20)
	want("virtual", 70)
	want("verify", 1)
	if m.knows("verify", before) || !m.knows("verify", m.index-3) {
		t.Error("only the newest versions of the cache can be known")
	}
	write("virtual", WayCommand, 60, 20)
	want("virtual", 90)
}
