package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/internal/table"
	"postraft/fsm/internal/writeorder"
)

// sound checks that exactly the caches have an order, and that a snapshot could be read back with it.
func sound(t testing.TB, s *State) {
	t.Helper()
	for name, current := range s.Each() {
		order := table.Order(current)
		if (order != nil) != current.Settings.IsCache() {
			t.Fatalf("%s has the settings %+v and the order %v", name, current.Settings, order)
		}
		if order == nil {
			continue
		}
		loaded, err := writeorder.Load(current.Table, order.Numbers(), order.Counters)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if !slices.EqualFunc(order.Keys(), loaded.Keys(), bytes.Equal) {
			t.Fatalf("%s has the order %q, but its numbers say %q", name, order.Keys(), loaded.Keys())
		}
	}
}

// tableOf returns a current table of f, nil if it does not exist.
func tableOf(f *FSM, name string) *Table {
	t, _ := f.State().Table(name)
	return t
}

// cached makes a table with settings.
func (m *machine) cached(name string, s dict.Settings) {
	m.t.Helper()
	if r := m.do(Command{Body: &Create{Table: name, Type: dict.TypeHash, Settings: s}}); r.Status != Applied {
		m.t.Fatalf("create %s: %+v", name, r)
	}
}

// set changes settings.
func (m *machine) set(name string, c dict.SettingsChange) Result {
	m.t.Helper()
	return m.do(Command{Body: &Set{name, c}})
}

// pass lets time pass for a table.
func (m *machine) pass(name string, d time.Duration) {
	m.t.Helper()
	t, _ := m.f.State().Table(name)
	if r := m.do(Command{Body: &Expire{name, t.Clock(), t.Clock() + d}}); r.Status != Applied {
		m.t.Fatalf("expire: %+v", r)
	}
	sound(m.t, m.f.State())
}

// keys are the keys of a table, with its counts of what has gone.
func (m *machine) keys(name string) string {
	t, _ := m.f.State().Table(name)
	var keys []string
	for k := range t.All() {
		keys = append(keys, string(k))
	}
	i := table.Describe(name, t)
	return fmt.Sprintf("%s, %d expired, %d evicted", strings.Join(keys, " "), i.Expired, i.Evicted)
}

func (m *machine) wantKeys(name, want string) {
	m.t.Helper()
	sound(m.t, m.f.State())
	if got := m.keys(name); got != want {
		m.t.Fatalf("%s holds %s; want %s", name, got, want)
	}
}

// TestFSM_Expiry ensures that an entry goes once so much time was told since it was written last, with whatever
// value, and not before.
func TestFSM_Expiry(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{ExpireAfter: time.Minute})
	m.put("c", "a", "1")
	m.put("c", "b", "1")
	m.pass("c", 30*time.Second) // a and b were written before this
	m.put("c", "a", "1")        // the same again is a refresh
	m.put("c", "c", "1")
	m.pass("c", 59*time.Second)
	m.wantKeys("c", "a b c, 0 expired, 0 evicted")
	m.pass("c", time.Second)
	m.wantKeys("c", "a c, 1 expired, 0 evicted")
	m.remove("c", "c")
	m.put("c", "d", "1")
	if tableOf(m.f, "c").Overdue() {
		t.Fatal("something is overdue behind its expiry")
	}
	m.pass("c", time.Hour) // a was written before the mark at 30 s + 60 s at the latest, d before this one
	m.wantKeys("c", "d, 2 expired, 0 evicted")
	m.pass("c", time.Minute)
	m.wantKeys("c", ", 3 expired, 0 evicted")
	if marks := table.Order(tableOf(m.f, "c")).Marks; len(marks) != 0 {
		t.Fatalf("marks of an empty table: %v", marks)
	}
	m.put("c", "e", "1") // time that passed while there was nothing does not count
	m.pass("c", 1000*time.Hour)
	m.wantKeys("c", "e, 3 expired, 0 evicted")
}

// TestFSM_ExpiryOnce ensures that a command whose sender has seen another time on the table's clock lets no time
// pass: neither one that is late, nor one that comes twice, nor one about a table that was made again.
func TestFSM_ExpiryOnce(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{ExpireAfter: time.Minute})
	m.put("c", "a", "1")
	m.pass("c", time.Second)
	for _, e := range []Expire{{"c", 0, time.Hour}, {"c", time.Hour, 2 * time.Hour}, {"c", time.Minute, time.Second},
		{"c", -1, 1 << 62}} {
		m.do(Command{Body: &e})
		if table, _ := m.f.State().Table("c"); table.Clock() != time.Second {
			t.Fatalf("%+v has moved the clock to %v", e, table.Clock())
		}
	}
	m.do(Command{Body: &Drop{"c"}})
	if r := m.do(Command{Body: &Expire{"c", time.Second, time.Hour}}); r.Status != NoTable {
		t.Fatalf("expiry in a table that is not there: %+v", r)
	}
	m.cached("c", dict.Settings{ExpireAfter: time.Minute})
	m.put("c", "a", "1")
	m.do(Command{Body: &Expire{"c", time.Second, time.Hour}})
	m.pass("c", time.Second)
	m.wantKeys("c", "a, 0 expired, 0 evicted")
	m.create("plain")
	m.put("plain", "a", "1")
	m.do(Command{Body: &Expire{"plain", 0, time.Hour}})
	m.want("plain", "a", "1")
}

// TestFSM_MaxEntries ensures that the entries written longest ago are evicted, in the log entry that needs it.
func TestFSM_MaxEntries(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{MaxEntries: 3})
	for _, key := range []string{"z", "y", "x"} {
		m.put("c", key, "1")
	}
	m.put("c", "z", "2") // y is the oldest now
	m.put("c", "w", "1")
	m.wantKeys("c", "w x z, 0 expired, 1 evicted")
	r := m.do(Command{Body: &Write{Ops: []Op{
		{Kind: OpUpdate, Table: "c", Key: []byte("1"), Value: []byte("v")},
		{Kind: OpUpdate, Table: "c", Key: []byte("2"), Value: []byte("v")},
		{Kind: OpUpdate, Table: "c", Key: []byte("3"), Value: []byte("v")},
		{Kind: OpUpdate, Table: "c", Key: []byte("4"), Value: []byte("v")},
	}}})
	if !slices.Equal(r.Ops, []OpStatus{OpDone, OpDone, OpDone, OpDone}) {
		t.Fatalf("%+v", r)
	}
	m.wantKeys("c", "2 3 4, 0 expired, 5 evicted")
	two := int64(2)
	m.set("c", dict.SettingsChange{MaxEntries: &two})
	m.wantKeys("c", "3 4, 0 expired, 6 evicted")
	records, _ := m.f.History().Since(m.f.State(), "c", m.index-1)
	if len(records) != 1 || string(records[0].Key) != "2" || records[0].New != nil || string(records[0].Old) != "v" {
		t.Fatalf("the history has %+v of what went", records)
	}
	was, ok := m.f.History().At(m.f.State(), "c", m.index-1)
	if !ok || was.Len() != 3 || was.Settings.MaxEntries != 2 {
		t.Fatalf("the table before: %+v", was)
	}
}

// TestFSM_TrimBounded ensures that one command takes out so many entries at most, however many are due, and that
// the next ones continue.
func TestFSM_TrimBounded(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{ExpireAfter: time.Minute})
	for i := range maxRemovals + 10 {
		m.put("c", fmt.Sprint(i), "v")
	}
	m.pass("c", time.Second)
	m.pass("c", time.Minute)
	if table, _ := m.f.State().Table("c"); table.Len() != 10 || !table.Overdue() {
		t.Fatalf("%d entries are left, overdue: %v", table.Len(), table.Overdue())
	}
	m.pass("c", 0)
	if table, _ := m.f.State().Table("c"); table.Len() != 0 || table.Overdue() {
		t.Fatalf("%d entries are left, overdue: %v", table.Len(), table.Overdue())
	}
	for i := range maxRemovals + 10 {
		m.put("c", fmt.Sprint(i), "v")
	}
	off, one := time.Duration(0), int64(1)
	m.set("c", dict.SettingsChange{ExpireAfter: &off, MaxEntries: &one})
	if table, _ := m.f.State().Table("c"); table.Len() != 10 || !table.Overdue() {
		t.Fatalf("%d entries are left, overdue: %v", table.Len(), table.Overdue())
	}
	m.pass("c", 0)
	m.wantKeys("c", "1033, 1034 expired, 1033 evicted")
}

// TestFSM_Settings ensures that a change is what it names and nothing else, that entries count as written when
// expiry begins, and that loads keep settings and do not refresh what they leave alone.
func TestFSM_Settings(t *testing.T) {
	m := newMachine(t)
	m.create("c")
	m.put("c", "a", "1")
	m.put("c", "b", "1")
	minute, stale, off := time.Minute, time.Second, time.Duration(0)
	for _, c := range []struct {
		table  string
		change dict.SettingsChange
		status Status
		want   dict.Settings
	}{
		{"none", dict.SettingsChange{ExpireAfter: &minute}, NoTable, dict.Settings{}},
		{"c", dict.SettingsChange{}, Applied, dict.Settings{}},
		{"c", dict.SettingsChange{ExpireAfter: &minute}, Applied, dict.Settings{ExpireAfter: minute}},
		{"c", dict.SettingsChange{MaxStaleness: &stale}, Applied, dict.Settings{ExpireAfter: minute, MaxStaleness: stale}},
		{"c", dict.SettingsChange{WriteDeadline: &minute}, Refused, dict.Settings{ExpireAfter: minute, MaxStaleness: stale}},
		{"c", dict.SettingsChange{WriteDeadline: &stale}, Applied,
			dict.Settings{ExpireAfter: minute, MaxStaleness: stale, WriteDeadline: stale}},
		{"c", dict.SettingsChange{MaxStaleness: &off}, Applied, dict.Settings{ExpireAfter: minute, WriteDeadline: stale}},
	} {
		r := m.set(c.table, c.change)
		if table, ok := m.f.State().Table(c.table); r.Status != c.status || ok && table.Settings != c.want {
			t.Fatalf("%+v: %+v", c, r)
		}
	}
	m.pass("c", time.Second)
	m.put("c", "b", "2")
	m.pass("c", minute-time.Second)
	m.wantKeys("c", "a b, 0 expired, 0 evicted")
	m.load(ID{1}, "c", map[string]string{"a": "1", "b": "2", "c": "new"})
	m.do(Command{Body: &StageCommit{ID: ID{1}}})
	m.pass("c", time.Second)
	m.wantKeys("c", "b c, 1 expired, 0 evicted")
	m.load(ID{2}, "c", map[string]string{"b": "2"})
	m.do(Command{Body: &StageCommit{ID: ID{2}}})
	m.wantKeys("c", "b, 1 expired, 0 evicted")
	if table, _ := m.f.State().Table("c"); table.Settings.ExpireAfter != minute {
		t.Fatalf("settings after loads: %+v", table.Settings)
	}
	m.chunk(ID{3}, 1, StagePart{Table: "c", Type: dict.TypeHash, Settings: dict.Settings{MaxEntries: 5}})
	m.do(Command{Body: &StageCommit{ID: ID{3}, Restore: true}})
	if table, _ := m.f.State().Table("c"); table.Settings != (dict.Settings{MaxEntries: 5}) {
		t.Fatalf("settings of a restore: %+v", table.Settings)
	}
	m.set("c", dict.Settings{}.Change())
	m.put("c", "x", "1")
	sound(t, m.f.State())

	m.loadRules(ID{4}, "nets", dict.TypeCIDR, map[string]string{"00000001": "10.0.0.0/8 x"})
	if r := m.set("nets", dict.SettingsChange{ExpireAfter: &minute}); r.Status != Refused {
		t.Fatalf("expiry of rules: %+v", r)
	}
	if r := m.set("nets", dict.SettingsChange{MaxStaleness: &stale}); r.Status != Applied {
		t.Fatalf("staleness of rules: %+v", r)
	}
	m.want("nets", "10.1.1.1", "x")
	if r := m.do(Command{Body: &Create{Table: "bad", Type: dict.TypeHash,
		Settings: dict.Settings{MaxEntries: -1}}}); r.Status != Refused {
		t.Fatalf("create with bad settings: %+v", r)
	}
}

// caches drives a machine with caches at random.
func caches(t testing.TB, steps int) *machine {
	m := newMachine(t)
	rng := rand.New(rand.NewPCG(7, 7))
	m.cached("c", dict.Settings{ExpireAfter: time.Minute, MaxEntries: 300})
	m.cached("d", dict.Settings{ExpireAfter: 10 * time.Second})
	m.create("plain")
	for i := range steps {
		table := []string{"c", "d", "plain"}[rng.IntN(3)]
		key := fmt.Sprint("key", rng.IntN(500))
		switch n := rng.IntN(100); {
		case n < 75:
			m.put(table, key, fmt.Sprint(rng.IntN(3)))
		case n < 85:
			m.remove(table, key)
		case n < 95 && table != "plain":
			m.pass(table, time.Duration(rng.IntN(1000))*time.Millisecond)
		case n == 95:
			m.load(ID{9, byte(i), byte(i >> 8)}, table, map[string]string{key: "loaded", key + "x": "loaded"})
			m.do(Command{Body: &StageCommit{ID: ID{9, byte(i), byte(i >> 8)}, Merge: true}})
		case n == 96:
			limit := int64(rng.IntN(400))
			m.set("c", dict.SettingsChange{MaxEntries: &limit})
		case n == 97:
			after := time.Duration(1+rng.IntN(60)) * time.Second
			m.set("d", dict.SettingsChange{ExpireAfter: &after})
		}
	}
	m.chunk(ID{8}, 1, StagePart{Table: "e", Type: dict.TypeHash, Settings: dict.Settings{MaxEntries: 9}})
	return m
}

// TestFSM_CachesEqual ensures that nodes which apply the same log hold the same, in whatever portions they get it,
// and also where they begin with a snapshot of another one; and that they continue so.
func TestFSM_CachesEqual(t *testing.T) {
	m := caches(t, testkit.Size(1000, 3000))
	one := New(Options{})
	for rest := m.logs; len(rest) > 0; {
		n := min(1+len(rest)%37, len(rest))
		one.ApplyBatch(rest[:n])
		rest = rest[n:]
	}
	half := New(Options{})
	half.ApplyBatch(m.logs[:len(m.logs)/2])
	other := New(Options{})
	if err := other.Restore(io.NopCloser(bytes.NewReader(persist(t, half)))); err != nil {
		t.Fatal(err)
	}
	other.ApplyBatch(m.logs[len(m.logs)/2:])
	want, bytesWanted := m.f.Checkpoints(), persist(t, m.f)
	for name, f := range map[string]*FSM{"by portions": one, "from a snapshot": other} {
		sound(t, f.State())
		got := f.Checkpoints()
		if got[len(got)-1] != want[len(want)-1] || !slices.Equal(f.State().Tables(), m.f.State().Tables()) ||
			!bytes.Equal(persist(t, f), bytesWanted) {
			t.Errorf("%s: %v, %+v; want %v, %+v", name, got, f.State().Tables(), want, m.f.State().Tables())
		}
	}
	if c, d := table.Describe("c", tableOf(m.f, "c")), table.Describe("d", tableOf(m.f, "d")); c.Evicted == 0 || d.Expired == 0 {
		t.Errorf("the log lets nothing go: %+v %+v", c, d)
	}
	// The order is part of what is compared.
	x := New(Options{})
	x.ApplyBatch(m.logs)
	table.Order(tableOf(x, "d")).Last++
	if got := x.Checkpoints(); got[len(got)-1] == want[len(want)-1] {
		t.Error("a node that counts differently has an equal checkpoint")
	}
}

// TestSnapshot_Settings ensures that a snapshot file for the operator carries settings, with which entries count as written when it is put
// in place, and that one without caches has no such fields.
func TestSnapshot_Settings(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{ExpireAfter: time.Minute, MaxEntries: 10, WriteDeadline: time.Second,
		MaxStaleness: time.Hour, MaxRemoval: 7})
	m.put("c", "b", "1")
	m.put("c", "a", "1")
	m.pass("c", 30*time.Second)
	s, err := ReadSnapshot(bytes.NewReader(mustWrite(t, m.f.State())))
	if err != nil {
		t.Fatal(err)
	}
	sound(t, s.State)
	table, _ := s.State.Table("c")
	if was, _ := m.f.State().Table("c"); table.Settings != was.Settings || table.Clock() != 0 || table.Digest() != was.Digest() {
		t.Errorf("read: %+v", table)
	}
	m.set("c", dict.Settings{}.Change())
	if b := mustWrite(t, m.f.State()); bytes.Contains(b, []byte("expire_after")) {
		t.Error("a table without settings brings some")
	}
}

// BenchmarkApply_Cache is BenchmarkApply for a table with both limits, beside one without.
func BenchmarkApply_Cache(b *testing.B) {
	for _, s := range []dict.Settings{{}, {ExpireAfter: dict.Day, MaxEntries: 90_000}} {
		b.Run(fmt.Sprintf("bounded=%v", s.IsCache()), func(b *testing.B) {
			m := newMachine(b)
			m.cached("t", s)
			for i := uint64(1); b.Loop(); i++ {
				w := &Write{}
				for j := range 64 {
					w.Ops = append(w.Ops, Op{Kind: OpUpdate, Table: "t", Key: fmt.Appendf(nil, "user%d@example.com", rand.IntN(100000)),
						Value: fmt.Appendf(nil, "value%d", j)})
				}
				entry := EncodeCommand(&Command{ID: WriteID{ID{3}, i}, Body: w})
				m.index++
				m.f.Apply(&LogEntry{Index: m.index, Term: 1, Data: entry})
			}
		})
	}
}

// TestFSM_DeltaInFullCache ensures that changes sent as such to a table that is full remove what they remove before they
// add, so that they push out no entry that is to stay.
func TestFSM_DeltaInFullCache(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{MaxEntries: 4})
	for _, key := range []string{"a", "b", "c", "d"} {
		m.put("c", key, "1")
	}
	m.load(ID{1}, "c", map[string]string{"x": "1", "y": "1"})
	m.chunk(ID{1}, 2, StagePart{Table: "c", Type: dict.TypeHash, Blocks: packedtest.Blocks(map[string]string{"c": "", "d": ""})})
	table, _ := m.f.State().Table("c")
	r := m.do(Command{Body: &StageCommit{ID: ID{1}, IfVersion: table.Version}})
	if r.Status != Applied {
		t.Fatalf("%+v", r)
	}
	m.wantKeys("c", "a b x y, 0 expired, 0 evicted")
}

// TestFSM_ExpiryNoTime ensures that a command which only continues with taking out says nothing of the age of what was
// written since the clock was moved last.
func TestFSM_ExpiryNoTime(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{ExpireAfter: time.Minute})
	m.put("c", "a", "1")
	m.pass("c", 10*time.Second)
	m.pass("c", 20*time.Second)
	m.put("c", "b", "1") // perhaps just before the next command, so it counts from that
	m.pass("c", 0)
	m.pass("c", 30*time.Second)
	m.pass("c", 30*time.Second)
	m.wantKeys("c", "b, 1 expired, 0 evicted")
	m.pass("c", 30*time.Second)
	m.wantKeys("c", ", 2 expired, 0 evicted")
}

// TestFSM_TrimBoundedBatch ensures that a batch of many writes does not take out as much for each of them as a whole
// command may.
func TestFSM_TrimBoundedBatch(t *testing.T) {
	m := newMachine(t)
	m.cached("c", dict.Settings{ExpireAfter: time.Hour})
	const count = 8 * maxRemovals
	w := &Write{}
	for i := range count {
		w.Ops = append(w.Ops, Op{Kind: OpUpdate, Table: "c", Key: fmt.Append(nil, i), Value: []byte("v")})
	}
	m.do(Command{Body: w})
	one := int64(1)
	m.set("c", dict.SettingsChange{MaxEntries: &one})
	before, _ := m.f.State().Table("c")
	w = &Write{}
	for i := range 8 {
		w.Ops = append(w.Ops, Op{Kind: OpUpdate, Table: "c", Key: fmt.Append(nil, "new", i), Value: []byte("v")})
	}
	m.do(Command{Body: w})
	after, _ := m.f.State().Table("c")
	if took := before.Len() + len(w.Ops) - after.Len(); took > maxRemovals+len(w.Ops) {
		t.Fatalf("one command took out %d entries, %d is the bound", took, maxRemovals+len(w.Ops))
	}
	sound(t, m.f.State())
}

// TestFSM_UncommittedTailOfCache ensures that a key cannot be looked up while an uncommitted entry may have removed it because
// of max-entries or expire-after.
func TestFSM_UncommittedTailOfCache(t *testing.T) {
	one := int64(1)
	for what, change := range map[string]func(*machine){
		"a write":     func(m *machine) { m.put("cache", "c", "3") },
		"a new limit": func(m *machine) { m.set("cache", dict.SettingsChange{MaxEntries: &one}) },
		"time":        func(m *machine) { m.pass("cache", 30*time.Second) },
	} {
		m := newMachine(t)
		m.cached("cache", dict.Settings{MaxEntries: 2, ExpireAfter: time.Minute})
		m.put("cache", "a", "1")
		m.pass("cache", 30*time.Second)
		m.put("cache", "b", "2")
		m.pass("cache", 30*time.Second)
		replica := New(Options{})
		replica.ApplyBatch(m.logs)
		m.logs = nil
		change(m)
		replica.SetUncommittedTail(m.logs)
		if _, _, err := replica.State().Lookup("cache", []byte("a")); !errors.Is(err, dict.ErrRetry) {
			t.Errorf("%s: lookup of an entry that may be gone: %v", what, err)
		}
		if v, _, err := replica.State().Lookup("cache", []byte("b")); string(v) != "2" || err != nil {
			t.Errorf("%s: lookup of an entry that stays: %q %v", what, v, err)
		}
	}
}

// TestFSM_CheckpointOnce ensures that an entry that comes again, as those do that were applied ahead of raft, makes no second
// checkpoint, which would push out an older one.
func TestFSM_CheckpointOnce(t *testing.T) {
	m := newMachine(t)
	m.create("t")
	for m.f.State().Index < checkpointEvery {
		m.put("t", "k", "v")
	}
	before := len(m.f.Checkpoints())
	m.f.ApplyBatch(m.logs[len(m.logs)-1:])
	if after := len(m.f.Checkpoints()); before < 1 || after != before {
		t.Errorf("%d checkpoints, then %d", before, after)
	}
	// Nor do those that come once applying has ended.
	for i := range uint64(3) {
		m.f.ApplyBatch([]*LogEntry{{Index: checkpointEvery + 1 + i, Term: 1, Data: []byte("?")}})
	}
	if after := len(m.f.Checkpoints()); m.f.Err() == nil || after != before {
		t.Errorf("%d checkpoints before applying has ended, %d after; %v", before, after, m.f.Err())
	}
}
