package history_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/internal/history"
	"postraft/fsm/internal/wire"
)

// historyText returns all that f knows of the past of a table.
func historyText(f *fsm.FSM, table string) string {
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
	m, other := newMachine(t), fsm.New(fsm.Options{})
	for _, f := range []*fsm.FSM{m.f, other} {
		f.History().SetLimits(history.Limits{MaxChanges: 20_000, MaxOlder: 40_000})
	}
	names, random := []string{"a", "b", "c"}, rand.New(rand.NewPCG(1, 2))
	for range testkit.Size(40, 100) {
		for range 30 {
			switch name, n := names[random.IntN(3)], random.IntN(30); n {
			case 0:
				m.replace(name, random.IntN(3))
			case 1:
				m.do(fsm.Command{Body: &fsm.Drop{Table: name}})
			case 2, 3, 4:
				m.rename(name, names[random.IntN(3)])
			case 5:
				m.create(name)
			default:
				m.do(fsm.Command{Origin: fsm.Origin{Node: "n1", Token: "desk"}, Body: &fsm.Write{Ops: []fsm.Op{{Kind: fsm.OpKind(n % 2),
					Way: fsm.Way(random.IntN(3)), Table: name, Key: fmt.Append(nil, n%5), Value: []byte("\xffvv")[:n%3]}}}})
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
	m.f.History().SetMaxChanges(100 * (history.RecordOverhead + 3))
	write := func(table string, way fsm.Way, day, count int) {
		m.time = time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)
		m.create(table)
		for range count {
			m.putAs(fsm.Origin{Way: way}, table, "k", "v")
		}
	}
	want := func(table string, count int) {
		t.Helper()
		if got := bytes.Count([]byte(historyText(m.f, table)), []byte(`"command"`)); got != count {
			t.Errorf("table %s has %d changes of people, want %d", table, got, count)
		}
	}
	write("old", fsm.WayCommand, 1, 20)
	write("virtual", fsm.WayCommand, 40, 70)
	write("verify", fsm.WayCommand, 40, 1)
	before := m.index
	write("verify", fsm.WayProxywrite, 41, 1000)
	want("old", 20)
	want("virtual", 70)
	want("verify", 1)
	if m.knows("verify", before) || !m.knows("verify", m.index-3) {
		t.Error("only the newest versions of the cache can be known")
	}
	write("virtual", fsm.WayCommand, 60, 20)
	want("virtual", 90)
}
