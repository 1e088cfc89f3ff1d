package history_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/internal/history"
)

// TestHistory_Versions ensures that older versions of tables are evicted when they are too many or do not fit beside the tables, and
// that no small one is evicted for a large one.
func TestHistory_Versions(t *testing.T) {
	const size = 10_100 // of an entry
	m := newMachine(t)
	m.f.History().SetLimits(history.Limits{MaxChanges: history.DefaultMaxChanges, MaxOlder: 65 * size, MaxAll: 100 * size})
	m.create("small")
	m.put("small", "k", "right")
	at := m.index
	small := []uint64{m.replace("small", 1), m.replace("small", 1), m.replace("small", 1)}
	var large []uint64
	for range 8 {
		large = append(large, m.replace("large", 20))
	}
	m.replace("large", 1)
	if older := m.f.History().OlderVersionsSize(); older > 65*size || older < 32*size {
		t.Errorf("older versions of %d bytes", older)
	}
	for i, version := range large {
		if known := m.knows("large", version); known != (i >= 4) {
			t.Errorf("version %d of the large table: %v", i, known)
		}
	}
	m.put("large", "k", "v") // The last import is no longer the table's newest change, which would stay in any case.
	m.replace("other", 60)
	if m.knows("large", large[5]) || !m.knows("large", large[6]) {
		t.Error("there is room for exactly one older version of the large table")
	}
	m.replace("other", 90)
	if m.knows("large", large[6]) || !m.knows("large", large[7]) {
		t.Error("there is room for only the last version of the large table")
	}
	m.wantWithinLimits()
	for _, index := range append(small, at) {
		if !m.knows("small", index) {
			t.Errorf("the small table at %d was forgotten", index)
		}
	}
}

// TestHistory_Changes ensures that a busy table pushes out its own changes only, and not its version before a load either, and
// that the history says so.
func TestHistory_Changes(t *testing.T) {
	m := newMachine(t)
	m.f.History().SetMaxChanges(1 << 20)
	m.create("quiet")
	made := m.index
	m.put("quiet", "k", "1")
	m.put("quiet", "k", "2")
	m.create("busy")
	m.put("busy", "k", "right")
	right := m.index
	wrong := m.replace("busy", 1)
	for i := range testkit.Size(15, 100) { // five of them reach the limit
		w := fsm.Write{}
		for j := range 1000 {
			w.Ops = append(w.Ops, fsm.Op{Table: "busy", Key: fmt.Appendf(nil, "key%d", j), Value: fmt.Append(nil, i)})
		}
		m.do(fsm.Command{Body: &w})
	}
	if changes := m.f.History().ChangesSize(); changes > 1<<20 || changes < 1<<18 {
		t.Errorf("changes of %d bytes", changes)
	}
	for _, index := range []uint64{made, made + 1, made + 2} {
		if !m.knows("quiet", index) {
			t.Errorf("the quiet table at %d was forgotten", index)
		}
	}
	was, ok := m.f.History().At(m.f.State(), "busy", right)
	if !ok || was.Len() != 1 || was.Version != right {
		t.Errorf("before the load: %+v", was)
	}
	versions, from := m.f.History().Versions(m.f.State(), "busy")
	if len(versions) != 1 || versions[0].Before.Version != right || from <= wrong {
		t.Errorf("%d versions, and all from %d on", len(versions), from)
	}
	if !m.knows("busy", from) || m.knows("busy", from-1) || m.knows("busy", wrong+1) {
		t.Errorf("the busy table is not known from %d on", from)
	}
	if _, from := m.f.History().Versions(m.f.State(), "quiet"); from != made {
		t.Errorf("the quiet table is known from %d on, and was made at %d", from, made)
	}
}

// TestHistory_InventedNames ensures that tables which were made and dropped do not take memory without end.
func TestHistory_InventedNames(t *testing.T) {
	m := newMachine(t)
	m.f = fsm.New(fsm.Options{MaxTableBytes: 1 << 20})
	m.f.History().SetMaxChanges(1 << 20)
	for i := range 3000 {
		name := fmt.Sprint("t", i)
		m.create(name)
		m.put(name, "k", "v")
		m.do(fsm.Command{Body: &fsm.Drop{Table: name}})
	}
	if n := len(m.f.History().Names()); n > 1500 || n < 500 {
		t.Errorf("it knows %d tables", n)
	}
	if !m.knows("t2999", m.index-1) || m.knows("t0", 2) || m.knows("new", 2) {
		t.Error("the newest is to be known and the oldest is not")
	}
	m.create("t0")
	if was, ok := m.f.History().At(m.f.State(), "t0", m.index-1); !ok || was != nil {
		t.Errorf("a table before it was made again: %v %v", was, ok)
	}
}

// TestHistory_True ensures that what the history knows of any index is what the table was then, whatever it had to forget.
func TestHistory_True(t *testing.T) {
	m := newMachine(t)
	m.f.History().SetLimits(history.Limits{MaxChanges: 20_000, MaxOlder: 20_000, MaxAll: 150_000})
	names := []string{"a", "b", "c"}
	digest := func(table *fsm.Table) string {
		if table == nil {
			return "none"
		}
		return table.Digest().String()
	}
	var was []map[string]string // by index
	random := rand.New(rand.NewPCG(1, 2))
	known, steps := 0, testkit.Size(500, 3000)
	for range steps {
		name := names[random.IntN(len(names))]
		if _, ok := m.f.State().Table(name); !ok {
			m.create(name)
		}
		switch n := random.IntN(100); {
		case n < 3:
			m.replace(name, random.IntN(3)+1)
		case n < 5:
			m.do(fsm.Command{Body: &fsm.Drop{Table: name}})
		case n < 7:
			percent := random.IntN(100) + 1
			m.mustDo(fsm.Origin{}, &fsm.Set{Table: name, Change: dict.SettingsChange{MaxRemoval: &percent}})
		case n < 9:
			to := names[random.IntN(len(names))]
			if m.rename(name, to).Status == fsm.Applied { // at an index where there was no such table, the history has the renamed one
				for _, was := range slices.Backward(was) {
					if was != nil && was[to] != "none" {
						break
					} else if was != nil {
						was[to] = was[name]
					}
				}
			}
		default:
			w := fsm.Write{}
			for range random.IntN(20) + 1 {
				key := fmt.Appendf(nil, "%06d", random.IntN(30))
				w.Ops = append(w.Ops, fsm.Op{
					Kind:  fsm.OpKind(random.IntN(2)),
					Table: name,
					Key:   key,
					Value: fmt.Append(nil, random.IntN(5)),
				})
			}
			m.do(fsm.Command{Body: &w})
		}
		for uint64(len(was)) < m.index {
			was = append(was, nil) // an entry between, of a load
		}
		now := map[string]string{}
		for _, name := range names {
			table, _ := m.f.State().Table(name)
			now[name] = digest(table)
		}
		was = append(was, now)
		for range 10 {
			index := len(was) - 1 - random.IntN(min(len(was), 50))
			if table, ok := m.f.History().At(m.f.State(), name, uint64(index)); ok && was[index] != nil {
				known++
				if got := digest(table); got != was[index][name] {
					t.Fatalf("at %d table %s was %s at %d, and is said to have been %s", m.index, name, was[index][name], index, got)
				}
			}
		}
	}
	if known < steps || known > 9*steps {
		t.Errorf("%d of %d versions were known", known, 10*steps)
	}
}

// TestRename_DroppedName ensures that a table that was dropped can be brought back after another one got its name.
func TestRename_DroppedName(t *testing.T) {
	m := newMachine(t)
	m.create("next")
	m.put("next", "k", "early")
	m.create("live")
	m.put("live", "k", "right")
	right := m.index
	m.do(fsm.Command{Body: &fsm.Drop{Table: "live"}})
	m.put("next", "k", "late")
	late := m.index
	m.put("next", "k", "wrong")
	m.rename("next", "live")
	for index, want := range map[uint64]string{right: "right", late: "late", m.index: "wrong"} {
		was, ok := m.f.History().At(m.f.State(), "live", index)
		if !ok || was == nil {
			t.Fatalf("the table at %d was forgotten", index)
		}
		if v, _ := was.Get([]byte("k")); string(v) != want {
			t.Errorf("the table at %d had %q, want %q", index, v, want)
		}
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
