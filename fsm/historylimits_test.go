package fsm

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
)

// entries returns count entries whose values have size bytes and begin with tag.
func entries(count, size int, tag string) map[string]string {
	all := map[string]string{}
	for i := range count {
		all[fmt.Sprintf("%06d", i)] = tag + strings.Repeat("x", size-len(tag))
	}
	return all
}

func (m *machine) table(name string) *Table {
	t, _ := m.f.State().Table(name)
	return t
}

func (m *machine) mustDo(origin Origin, body Body) {
	m.t.Helper()
	r := m.do(Command{Origin: origin, Body: body})
	if r.Status != Applied {
		m.t.Fatalf("%T: %+v", body, r)
	}
}

// putAs writes one entry for an origin.
func (m *machine) putAs(origin Origin, table, key, value string) {
	m.t.Helper()
	op := Op{Way: origin.Way, Table: table, Key: []byte(key), Value: []byte(value)}
	m.mustDo(origin, &Write{Ops: []Op{op}})
}

// importAll replaces all entries of a table.
func (m *machine) importAll(origin Origin, table string, all map[string]string) {
	m.t.Helper()
	m.load(ID{7}, table, all)
	m.mustDo(origin, &StageCommit{ID: ID{7}})
}

// importDifference imports some entries into a table, one by one.
func (m *machine) importDifference(origin Origin, table string, changed map[string]string) {
	m.t.Helper()
	m.load(ID{7}, table, changed)
	m.mustDo(origin, &StageCommit{ID: ID{7}, IfVersion: m.table(table).Version})
}

// editTables writes the same entries to several tables atomically.
func (m *machine) editTables(origin Origin, changed map[string]string, tables ...string) {
	m.t.Helper()
	var parts []StagePart
	for _, name := range tables {
		empty := StagePart{Table: name, Type: dict.TypeHash}
		updates := StagePart{Table: name, Type: dict.TypeHash, Blocks: blocksOf(m.t, changed)}
		parts = append(parts, empty, empty, updates)
	}
	m.chunk(ID{7}, 1, parts...)
	m.mustDo(origin, &StageEdit{ID{7}})
}

// wantVersion checks that the history has a table as it was at an index.
func (m *machine) wantVersion(table string, index uint64, want *Table) {
	m.t.Helper()
	got, ok := m.f.History().At(m.f.State(), table, index)
	if !ok || digestText(got) != digestText(want) {
		m.t.Errorf("table %s at %d: known %v, digest %s, want %s", table, index, ok, digestText(got), digestText(want))
	}
}

func digestText(t *Table) string {
	if t == nil {
		return "none"
	}
	return t.Digest().String()
}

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

var (
	desk   = Origin{Node: "n1", Way: WayCommand, Token: "desk"}
	script = Origin{Node: "n1", Way: WayCommand, Token: "script"}
	syncer = Origin{Node: "n1", Way: WayServer}
)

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
		"drop":         func(m *machine) { m.mustDo(desk, &Drop{"t"}) },
		"batch":        func(m *machine) { m.editTables(desk, wrong, "t") },
		"two tables":   func(m *machine) { m.editTables(desk, entries(3, 1000, "wrong"), "other", "t") },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.f.history.maxChanges, m.f.history.maxOlder, m.f.history.maxAll = 20_000, 20_000, 120_000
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
			if got := firstAfter(kept, index) - firstAfter(kept, index-1); got != len(records) {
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
			m.putAs(Origin{Node: fmt.Sprint("n", i), Way: WayCommand, Token: "script"}, "t", "all", fmt.Sprint(i, large))
		},
		"no token":      func(m *machine, i int) { m.importDifference(syncer, "t", entries(2, 2000, fmt.Sprint(i))) },
		"whole imports": func(m *machine, i int) { m.importAll(script, "t", entries(2, 2000, fmt.Sprint(i))) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.f.history.maxChanges, m.f.history.maxOlder = 200_000, 50_000
			for i := range 20 {
				m.create(fmt.Sprint("t", i))
			}
			m.importAll(syncer, "t", entries(1, 10, "first"))
			m.importAll(desk, "t", entries(1, 10, "second"))
			m.importDifference(Origin{Way: WayImport, Token: "desk"}, "t", entries(5, 10, "third"))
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
	m.f.history.maxChanges = 100_000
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
	m.f = New(Options{MaxTableBytes: 100_000, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	m.f.history.maxChanges = 20_000
	shrink := func(table string, count int) *Table {
		m.importAll(syncer, table, entries(count, 1000, "right"))
		before := m.table(table)
		m.importAll(syncer, table, entries(1, 10, "wrong"))
		return before
	}
	m.importAll(syncer, "dropped", entries(30, 1000, "old"))
	m.mustDo(desk, &Drop{"dropped"})
	m.time = m.time.Add(2 * recent)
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
	m.cached("t", dict.Settings{MaxEntries: 30})
	m.importAll(syncer, "t", entries(25, 1000, "first"))
	m.put("t", "other", "x")
	m.importDifference(syncer, "t", entries(30, 1000, "second"))
	small := New(Options{})
	small.history.maxChanges = 10_000
	small.ApplyBatch(m.logs)
	if records, _ := small.History().Since(small.State(), "t", m.index-1); len(records) != 1 || !records[0].Whole {
		t.Errorf("the import has %d records, want one of the whole table", len(records))
	}
	if got, want := small.Checkpoints(), m.f.Checkpoints(); !slices.Equal(got, want) {
		t.Errorf("checkpoints %v, want %v", got, want)
	}
}

// TestRename_AndBack ensures that a table keeps its history when it returns to its previous name.
func TestRename_AndBack(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.importAll(syncer, "t", entries(2, 10, "right"))
	right := m.table("t")
	m.importAll(syncer, "t", entries(2, 10, "wrong"))
	m.rename("t", "u")
	m.rename("u", "t")
	m.wantVersion("t", right.Version, right)
}

// BenchmarkHistory_Full measures a write while the history is full, and the longest delay of one write.
func BenchmarkHistory_Full(b *testing.B) {
	for name, origin := range map[string]func(i int) Origin{
		"cache":       func(int) Origin { return Origin{Node: "n1", Way: WayProxywrite} },
		"one token":   func(int) Origin { return script },
		"1000 tokens": func(i int) Origin { return Origin{Node: "n1", Way: WayCommand, Token: fmt.Sprint(i % 1000)} },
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
			for range defaultMaxChanges / recordOverhead {
				write()
			}
			for b.Loop() {
				write()
			}
			b.ReportMetric(float64(longest.Milliseconds()), "longest-ms")
		})
	}
}
