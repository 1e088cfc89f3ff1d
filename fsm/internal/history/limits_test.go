package history_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/internal/history"
)

// changesBy returns how many records of a table were made with a token.
func (m *machine) changesBy(table, token string) int {
	records, _ := m.f.History().Records(m.f.State(), table)
	count := 0
	for _, r := range records {
		if r.Token == token {
			count++
		}
	}
	return count
}

// TestHistory_NewestChange ensures that the newest change of a table stays, whatever its kind and size, through large changes
// of other tables and a restart.
func TestHistory_NewestChange(t *testing.T) {
	t.Parallel()
	wrong := entries(40, 1000, "wrong")
	for name, change := range map[string]func(m *machine){
		"put":          func(m *machine) { m.putAs(desk, "t", "000001", strings.Repeat("x", 30_000)) },
		"small import": func(m *machine) { m.importDifference(syncer, "t", entries(3, 1000, "wrong")) },
		"large import": func(m *machine) { m.importDifference(syncer, "t", wrong) },
		"whole import": func(m *machine) { m.importAll(syncer, "t", wrong) },
		"drop":         func(m *machine) { m.mustDo(desk, &fsm.Drop{Table: "t"}) },
		"batch":        func(m *machine) { m.editTables(desk, wrong, "t") },
		"two tables":   func(m *machine) { m.editTables(desk, entries(3, 1000, "wrong"), "other", "t") },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.f.History().SetLimits(history.Limits{MaxChanges: 20_000, MaxOlder: 20_000, MaxAll: 120_000})
			m.importAll(syncer, "t", entries(50, 1000, "right"))
			m.importAll(syncer, "other", entries(50, 1000, "first"))
			before := m.table("t")
			change(m)
			index, after := m.index, m.table("t")
			records, _ := m.f.History().Since(m.f.State(), "other", index-1)
			for i := range 20 {
				m.importDifference(syncer, "other", entries(2+i, 1000, fmt.Sprint(i)))
				m.putAs(desk, "other", "k", strings.Repeat("x", 3000+i))
			}
			m.f = restarted(t, m.f)
			m.wantVersion("t", before.Version, before)
			m.wantVersion("t", index, after)
			kept, _ := m.f.History().Records(m.f.State(), "other")
			if got := len(history.RecordsAt(kept, index)); got != len(records) {
				t.Errorf("the change has %d records in the other table, want %d", got, len(records))
			}
		})
	}
}

// TestHistory_HeaviestWriter ensures that a writer who fills the history evicts only its own records, in any table.
func TestHistory_HeaviestWriter(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 2000)
	for name, flood := range map[string]func(m *machine, i int){
		"one key":     func(m *machine, i int) { m.putAs(script, "t", "all", fmt.Sprint(i, large)) },
		"many keys":   func(m *machine, i int) { m.putAs(script, "t", fmt.Sprint("key", i), large) },
		"many tables": func(m *machine, i int) { m.putAs(script, fmt.Sprint("t", i%20), "all", fmt.Sprint(i, large)) },
		"many nodes": func(m *machine, i int) {
			m.putAs(fsm.Origin{Node: fmt.Sprint("n", i), Way: fsm.WayCommand, Token: "script"}, "t", "all", fmt.Sprint(i, large))
		},
		"no token":      func(m *machine, i int) { m.importDifference(syncer, "t", entries(2, 2000, fmt.Sprint(i))) },
		"whole imports": func(m *machine, i int) { m.importAll(script, "t", entries(2, 2000, fmt.Sprint(i))) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.f.History().SetLimits(history.Limits{MaxChanges: 200_000, MaxOlder: 50_000})
			for i := range 20 {
				m.create(fmt.Sprint("t", i))
			}
			m.importAll(syncer, "t", entries(1, 10, "first"))
			m.importAll(desk, "t", entries(1, 10, "second"))
			m.importDifference(fsm.Origin{Way: fsm.WayImport, Token: "desk"}, "t", entries(5, 10, "third"))
			for i := range 90 {
				m.putAs(desk, "t", fmt.Sprint("user", i%10), fmt.Sprint(i))
				flood(m, 2*i)
				flood(m, 2*i+1)
			}
			if got := m.changesBy("t", "desk"); got != 96 {
				t.Errorf("the light writer has %d records, want 96", got)
			}
		})
	}
}

// TestHistory_RepeatedEdits ensures that many edits of one entry leave the versions before them restorable.
func TestHistory_RepeatedEdits(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.f.History().SetMaxChanges(100_000)
	m.importAll(syncer, "t", entries(5, 10, "first"))
	m.importAll(syncer, "t", entries(5, 10, "second"))
	imported := m.table("t")
	m.putAs(script, "t", "boss", "ann")
	m.putAs(script, "t", "boss", "bob")
	edited := m.table("t")
	for i := range 200 {
		m.putAs(script, "t", "all", fmt.Sprint(i, strings.Repeat("x", 1000)))
	}
	m.f = restarted(t, m.f)
	m.wantVersion("t", imported.Version, imported)
	m.wantVersion("t", edited.Version, edited)
	if m.knows("t", edited.Version+5) {
		t.Error("a version between evicted edits is said to be known")
	}
}

// TestHistory_NewestChangesTooLarge ensures that the newest changes of all tables have a limit too, that the one just made
// stays, and that each loss is reported, except for a table that was dropped long ago.
func TestHistory_NewestChangesTooLarge(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	m := newMachine(t)
	m.f = fsm.New(fsm.Options{MaxTableBytes: 100_000, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	m.f.History().SetMaxChanges(20_000)
	shrink := func(table string, count int) *fsm.Table {
		m.importAll(syncer, table, entries(count, 1000, "right"))
		before := m.table(table)
		m.importAll(syncer, table, entries(1, 10, "wrong"))
		return before
	}
	m.importAll(syncer, "dropped", entries(30, 1000, "old"))
	m.mustDo(desk, &fsm.Drop{Table: "dropped"})
	m.time = m.time.Add(2 * history.Recent)
	small := shrink("small", 5)
	first := shrink("first", 70)
	m.wantVersion("first", first.Version, first)
	if losses := m.f.History().Losses(); len(losses) > 0 || slices.Contains(m.f.History().Names(), "dropped") {
		t.Errorf("the dropped table is to be evicted without a report: %v", losses)
	}
	second := shrink("second", 80)
	m.wantVersion("second", second.Version, second)
	m.wantVersion("small", small.Version, small)
	losses := m.f.History().Losses()
	if m.knows("first", first.Version) || len(losses) != 1 || losses[0].Table != "first" {
		t.Errorf("losses: %v", losses)
	}
	if !strings.Contains(log.String(), `level=WARN msg="history discarded" table=first`) {
		t.Errorf("log: %s", &log)
	}
}

// TestHistory_LargeImportIntoCache ensures that how the history records an import does not change the replicated state.
func TestHistory_LargeImportIntoCache(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.mustDo(fsm.Origin{}, &fsm.Create{Table: "t", Type: dict.TypeHash, Settings: dict.Settings{MaxEntries: 30}})
	m.importAll(syncer, "t", entries(25, 1000, "first"))
	m.put("t", "other", "x")
	m.importDifference(syncer, "t", entries(30, 1000, "second"))
	small := fsm.New(fsm.Options{})
	small.History().SetMaxChanges(10_000)
	small.ApplyBatch(m.logs)
	if records, _ := small.History().Since(small.State(), "t", m.index-1); len(records) != 1 || !records[0].Whole {
		t.Errorf("the import has %d records, want one of the whole table", len(records))
	}
	if got, want := small.Checkpoints(), m.f.Checkpoints(); !slices.Equal(got, want) {
		t.Errorf("checkpoints %v, want %v", got, want)
	}
}

// BenchmarkHistory_Full measures a write while the history is full, and the longest delay of one write.
func BenchmarkHistory_Full(b *testing.B) {
	for name, origin := range map[string]func(i int) fsm.Origin{
		"cache":     func(int) fsm.Origin { return fsm.Origin{Node: "n1", Way: fsm.WayProxywrite} },
		"one token": func(int) fsm.Origin { return script },
		"1000 tokens": func(i int) fsm.Origin {
			return fsm.Origin{Node: "n1", Way: fsm.WayCommand, Token: fmt.Sprint(i % 1000)}
		},
	} {
		b.Run(name, func(b *testing.B) {
			m := newMachine(b)
			m.create("t")
			count, longest := 0, time.Duration(0)
			write := func() {
				count++
				began := time.Now()
				m.putAs(origin(count), "t", fmt.Sprint("user", count%50_000, "@example.com"), fmt.Sprint(count))
				longest = max(longest, time.Since(began))
				m.logs = m.logs[:0]
			}
			for range history.DefaultMaxChanges / history.RecordOverhead {
				write()
			}
			for b.Loop() {
				write()
			}
			b.ReportMetric(float64(longest.Milliseconds()), "longest-ms")
		})
	}
}
