package fsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// machine drives an FSM as raft would.
type machine struct {
	t     testing.TB
	f     *FSM
	index uint64
	term  uint64
	seq   uint64
	time  time.Time // of the next log entry
	logs  []*LogEntry
}

func newMachine(t testing.TB) *machine { return &machine{t: t, f: New(Options{}), term: 1} }

// do applies one command of a session of its own counting.
func (m *machine) do(c Command) Result {
	m.t.Helper()
	m.seq++
	c.ID = WriteID{ID{1}, m.seq}
	return m.apply(c)
}

// apply applies a command with the id that it has.
func (m *machine) apply(c Command) Result {
	m.t.Helper()
	m.index++
	log := &LogEntry{Index: m.index, Term: m.term, AppendedAt: m.time, Data: EncodeCommand(&c)}
	m.logs = append(m.logs, log)
	result, ok := m.f.Apply(log).(Result)
	if !ok {
		m.t.Fatalf("entry %d: %v", m.index, m.f.Err())
	}
	return result
}

func (m *machine) create(name string) {
	m.t.Helper()
	if r := m.do(Command{Body: &Create{Table: name, Type: dict.TypeHash}}); r.Status != Applied {
		m.t.Fatalf("create %s: %+v", name, r)
	}
}

func (m *machine) put(table, key, value string) OpStatus {
	m.t.Helper()
	return m.do(Command{Body: &Write{Ops: []Op{{Table: table, Key: []byte(key), Value: []byte(value)}}}}).Ops[0]
}

func (m *machine) remove(table, key string) OpStatus {
	m.t.Helper()
	return m.do(Command{Body: &Write{Ops: []Op{{Kind: OpDelete, Table: table, Key: []byte(key)}}}}).Ops[0]
}

func (m *machine) want(table, key, value string) {
	m.t.Helper()
	v, found, err := m.f.State().Lookup(table, []byte(key))
	if err != nil || found != (value != "") || string(v) != value {
		m.t.Fatalf("lookup %s %q: %q %v %v, want %q", table, key, v, found, err, value)
	}
}

// TestFSM_Writes ensures that tables are made, changed and dropped, and that each way to miss has its answer.
func TestFSM_Writes(t *testing.T) {
	m := newMachine(t)
	if s := m.put("virtual", "a", "1"); s != OpNoTable {
		t.Fatalf("put without a table: %v", s)
	}
	if _, _, err := m.f.State().Lookup("virtual", []byte("a")); !errors.Is(err, dict.ErrNoTable) || !errors.Is(err, dict.ErrRetry) {
		t.Fatalf("lookup without a table: %v", err)
	}
	m.create("virtual")
	m.put("virtual", "a", "1")
	m.put("virtual", "b", "2")
	m.put("virtual", "a", "3")
	m.want("virtual", "a", "3")
	m.want("virtual", "c", "")
	if s := m.remove("virtual", "a"); s != OpDone {
		t.Fatalf("delete: %v", s)
	}
	if s := m.remove("virtual", "a"); s != OpAbsent {
		t.Fatalf("second delete: %v", s)
	}
	m.want("virtual", "a", "")
	if s := m.put("virtual", string(make([]byte, 5)), "v"); s != OpRefused {
		t.Fatalf("put of a NUL byte: %v", s)
	}
	if r := m.do(Command{Body: &Create{Table: "virtual", Type: dict.TypeHash, MustNotExist: true}}); r.Status != Exists {
		t.Fatalf("create again: %+v", r)
	}
	if r := m.do(Command{Body: &Create{Table: "no/name", Type: dict.TypeHash}}); r.Status != Refused {
		t.Fatalf("create with a bad name: %+v", r)
	}
	if r := m.do(Command{Body: &Create{Table: "typeless"}}); r.Status != Refused {
		t.Fatalf("create without a type: %+v", r)
	}
	if r := m.do(Command{Body: &Drop{"virtual"}}); r.Status != Applied {
		t.Fatalf("drop: %+v", r)
	}
	if _, _, err := m.f.State().Lookup("virtual", []byte("b")); !errors.Is(err, dict.ErrNoTable) {
		t.Fatalf("lookup after drop: %v", err)
	}
}

// TestFSM_Once ensures that a command that is proposed twice is applied once and answered the same, and
// that one which its session has come past is not applied.
func TestFSM_Once(t *testing.T) {
	m := newMachine(t)
	m.create("t")
	m.put("t", "k", "v")
	del := Command{ID: WriteID{ID{9}, 1}, Body: &Write{Ops: []Op{{Kind: OpDelete, Table: "t", Key: []byte("k")}}}}
	for range 2 {
		if r := m.apply(del); r.Status != Applied || r.Ops[0] != OpDone {
			t.Fatalf("delete: %+v", r)
		}
	}
	if r, ok := m.f.Outcome(del.ID); !ok || r.Ops[0] != OpDone {
		t.Fatalf("outcome: %+v %v", r, ok)
	}
	m.apply(Command{ID: WriteID{ID{9}, 3}, Body: &Write{}})
	late := Command{ID: WriteID{ID{9}, 2}, Body: &Write{Ops: []Op{{Table: "t", Key: []byte("k"), Value: []byte("late")}}}}
	if r := m.apply(late); r.Status != Stale {
		t.Fatalf("late command: %+v", r)
	}
	m.want("t", "k", "")
	for i := range maxSessions + 10 { // the table of sessions is bounded
		m.apply(Command{ID: WriteID{ID{2, byte(i), byte(i >> 8)}, 1}, Body: &Write{}})
	}
	if n := len(m.f.sessions); n != maxSessions {
		t.Fatalf("%d sessions are remembered", n)
	}
}

// load makes a stage with one table, a chunk for each of the maps of entries.
func (m *machine) load(id ID, table string, chunks ...map[string]string) {
	m.t.Helper()
	m.chunk(id, 1, StagePart{Table: table, Type: dict.TypeHash, Blocks: packedtest.Blocks(chunks[0])})
	for i, entries := range chunks[1:] {
		m.chunk(id, uint64(i+2), StagePart{Blocks: packedtest.Blocks(entries)})
	}
}

func (m *machine) chunk(id ID, number uint64, parts ...StagePart) {
	m.t.Helper()
	if r := m.do(Command{Body: &StageChunk{id, number, parts}}); r.Status != Applied {
		m.t.Fatalf("chunk %d: %+v", number, r)
	}
}

// TestFSM_Stages ensures that loads are invisible until their commit, swap or merge in one entry, and that
// what does not fit is refused.
func TestFSM_Stages(t *testing.T) {
	m := newMachine(t)
	m.create("a")
	m.put("a", "old", "1")
	m.load(ID{1}, "a", map[string]string{"k1": "v1"}, map[string]string{"k2": "v2"})
	m.want("a", "k1", "")
	for _, c := range []struct {
		chunk StageChunk
		want  Status
	}{
		{StageChunk{ID{1}, 2, nil}, NoStage}, // it has come
		{StageChunk{ID{7}, 2, nil}, NoStage},
		{StageChunk{ID{7}, 1, []StagePart{{Blocks: packedtest.Blocks(map[string]string{"k": "v"})}}}, Refused},  // of no table
		{StageChunk{ID{1}, 3, []StagePart{{Blocks: packedtest.Blocks(map[string]string{"k0": "v"})}}}, Refused}, // out of order
		{StageChunk{ID{1}, 3, []StagePart{{Blocks: packedtest.Blocks(map[string]string{"k3": "a\x00b"})}}}, Refused},
		{StageChunk{ID{1}, 3, []StagePart{
			{Blocks: packedtest.Blocks(map[string]string{"k3": "v3"})},
			{Table: "b", Type: dict.TypeHash, Blocks: packedtest.Blocks(map[string]string{"x": "y"})},
		}}, Applied},
	} {
		if r := m.do(Command{Body: &c.chunk}); r.Status != c.want {
			t.Fatalf("%+v: %+v", c.chunk, r)
		}
	}
	if r := m.do(Command{Body: &StageCommit{ID: ID{7}}}); r.Status != NoStage {
		t.Fatalf("commit of an unknown stage: %+v", r)
	}
	if r := m.do(Command{Body: &StageCommit{ID: ID{1}}}); r.Status != Applied {
		t.Fatalf("commit: %+v", r)
	}
	m.want("a", "old", "")
	m.want("a", "k1", "v1")
	m.want("a", "k3", "v3")
	m.want("b", "x", "y")
	m.load(ID{3}, "a", map[string]string{"k2": "new", "k3": "v3"})
	m.do(Command{Body: &StageCommit{ID: ID{3}, Merge: true}})
	m.want("a", "k1", "v1")
	m.want("a", "k2", "new")
	m.load(ID{4}, "c", map[string]string{"k": "v"})
	m.do(Command{Body: &StageCommit{ID: ID{4}, Restore: true, DropOthers: true}})
	if infos := m.f.State().Tables(); len(infos) != 1 || infos[0].Name != "c" {
		t.Fatalf("after a commit of the only table: %v", infos)
	}
	m.load(ID{5}, "c", nil)
	m.do(Command{Body: &StageAbort{ID{5}}})
	if n := len(m.f.Stages()); n != 0 {
		t.Fatalf("%d stages are left", n)
	}
}

// TestFSM_Unreadable ensures that a command from the future stops the applying and is never passed over,
// while lookups continue.
func TestFSM_Unreadable(t *testing.T) {
	drop, write := EncodeCommand(&Command{Body: &Drop{"t"}}), EncodeCommand(&Command{Body: &Write{}})
	unknownField := bytes.Replace(drop, []byte("}"), []byte(`,"New":1}`), 1)
	unknownCommand := append([]byte{entryVersion, byte(len(bodies))}, drop[2:]...)
	unknownType := EncodeCommand(&Command{Body: &Create{Table: "x", Type: "quantum"}})
	for name, entry := range map[string][]byte{"version": {2}, "field": unknownField, "type": unknownType, "empty": {},
		"command": unknownCommand, "more": append(write, 0), "less": drop[:len(drop)-1]} {
		t.Run(name, func(t *testing.T) {
			var fatal error
			m := newMachine(t)
			m.f.opts.OnFatal = func(err error) { fatal = err }
			m.create("t")
			m.put("t", "k", "v")
			at := m.f.State().Index
			resp := m.f.ApplyBatch([]*LogEntry{
				{Index: m.index + 1, Term: 1, Data: entry},
				{Index: m.index + 2, Term: 1, IsInternal: true},
			})
			if err, ok := resp[0].(error); !ok || !errors.Is(err, ErrUnreadable) || fatal == nil {
				t.Fatalf("response %v, fatal %v", resp[0], fatal)
			}
			if m.f.State().Index != at {
				t.Fatal("the index moved past an entry that was not applied")
			}
			if _, err := m.f.Snapshot(); err == nil {
				t.Fatal("a snapshot was taken of what raft believes applied")
			}
			if err := m.f.WaitIndex(context.Background(), at+1); !errors.Is(err, ErrUnreadable) {
				t.Fatalf("wait: %v", err)
			}
			m.want("t", "k", "v")
		})
	}
}

// TestFSM_UncommittedTail ensures that lookups fail with ErrRetry for keys that an uncommitted entry may change, until
// the entries are applied or replaced.
func TestFSM_UncommittedTail(t *testing.T) {
	m := newMachine(t)
	m.create("t")
	m.create("u")
	m.put("t", "a", "1")
	m.put("t", "b", "1")
	replica := New(Options{})
	replica.ApplyBatch(m.logs)
	m.logs = nil
	m.put("t", "b", "2")
	m.do(Command{Body: &Drop{"u"}})
	replica.SetUncommittedTail(m.logs)
	r := &machine{t: t, f: replica}
	r.want("t", "a", "1")
	for _, table := range []string{"t", "u"} {
		if _, _, err := replica.State().Lookup(table, []byte("b")); !errors.Is(err, dict.ErrRetry) || errors.Is(err, dict.ErrNoTable) {
			t.Fatalf("lookup of a key that may have changed in %s: %v", table, err)
		}
		if _, _, _, err := replica.State().Next(table, nil); !errors.Is(err, dict.ErrRetry) {
			t.Fatalf("sequence of %s, which may have changed: %v", table, err)
		}
	}
	replica.ApplyBatch(m.logs[:1])
	if !replica.State().HasUncommittedTail() {
		t.Fatal("the uncommitted tail ended before its last entry")
	}
	// Nor does a snapshot that ends before its last entry end it.
	err := replica.Restore(io.NopCloser(bytes.NewReader(persist(t, replica))))
	if err != nil || !replica.State().HasUncommittedTail() {
		t.Fatalf("the uncommitted tail ended with a snapshot: %v", err)
	}
	// A newer leader never had the drop.
	replica.Apply(&LogEntry{Index: m.index, Term: 2,
		Data: EncodeCommand(&Command{Body: &Write{}})})
	r.want("t", "b", "2")
	r.want("u", "b", "")
}

// busy fills an FSM with tables, sessions and stages.
func busy(t testing.TB) *machine {
	m := newMachine(t)
	m.create("virtual")
	m.create("empty")
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range 2000 {
		m.put("virtual", fmt.Sprintf("user%d@example.com", rng.IntN(1000)), fmt.Sprint(i))
		if i%7 == 0 {
			m.remove("virtual", fmt.Sprintf("user%d@example.com", rng.IntN(1000)))
		}
	}
	m.apply(Command{ID: WriteID{ID{5}, 4}, Body: &Write{Ops: []Op{{Table: "virtual", Key: []byte("s"), Value: []byte("t")}}}})
	m.load(ID{6}, "staged", map[string]string{"k1": "v1"})
	return m
}

type sink struct {
	bytes.Buffer
	closed, cancelled bool
}

func (s *sink) ID() string    { return "test" }
func (s *sink) Close() error  { s.closed = true; return nil }
func (s *sink) Cancel() error { s.cancelled = true; return nil }

func persist(t testing.TB, f *FSM) []byte {
	t.Helper()
	snap, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	var s sink
	if err := snap.Persist(&s); err != nil || !s.closed {
		t.Fatalf("persist: %v", err)
	}
	return s.Bytes()
}

// TestFSM_Snapshot ensures that a restored node equals the one that wrote the snapshot, in its tables,
// in what it remembers of sessions and stages, and byte for byte in the next snapshot.
func TestFSM_Snapshot(t *testing.T) {
	m := busy(t)
	b := persist(t, m.f)
	m2 := newMachine(t)
	if err := m2.f.Restore(io.NopCloser(bytes.NewReader(b))); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(persist(t, m2.f), b) {
		t.Fatal("the snapshot of the restored node differs")
	}
	m2.index, m2.seq = m.index, m.seq
	for _, x := range []*machine{m, m2} {
		x.chunk(ID{6}, 2, StagePart{Blocks: packedtest.Blocks(map[string]string{"k2": "v2"})})
		x.do(Command{Body: &StageCommit{ID: ID{6}}})
		x.want("staged", "k2", "v2")
		if r := x.apply(Command{ID: WriteID{ID{5}, 4}, Body: &Write{}}); len(r.Ops) != 1 {
			t.Fatalf("the session was forgotten: %+v", r)
		}
	}
	if !bytes.Equal(persist(t, m2.f), persist(t, m.f)) {
		t.Fatal("the two nodes drift apart")
	}
	old := persist(t, busy(t).f)
	if err := m.f.Restore(io.NopCloser(bytes.NewReader(old))); err != nil {
		t.Fatal(err)
	}
	m.want("staged", "k2", "v2") // an older snapshot does not turn back the clock
}

// TestReadSnapshot_Damage ensures that no changed, missing or added byte of a snapshot passes unseen, and
// that a damaged snapshot changes nothing.
func TestReadSnapshot_Damage(t *testing.T) {
	var buf bytes.Buffer
	m := newMachine(t)
	m.create("t")
	for i := range 60 {
		m.put("t", fmt.Sprint("key", i), fmt.Sprint("value", i))
	}
	if err := WriteSnapshot(&buf, m.f.State(), SnapshotHeader{Node: "n1"}); err != nil {
		t.Fatal(err)
	}
	good := buf.Bytes()
	for _, intact := range [][]byte{good, persist(t, m.f)} {
		if err := VerifySnapshot(bytes.NewReader(intact)); err != nil {
			t.Fatal(err)
		}
	}
	if s, err := ReadSnapshot(bytes.NewReader(good)); err != nil || s.Node != "n1" || s.Index != m.index {
		t.Fatalf("read: %+v %v", s, err)
	}
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 1 << (i % 8)
		if _, err := ReadSnapshot(bytes.NewReader(bad)); !errors.Is(err, ErrBadSnapshot) {
			t.Fatalf("bit of byte %d: %v", i, err)
		}
		for _, damaged := range [][]byte{bad, good[:i], append(bytes.Clone(good), good[i])} {
			if err := VerifySnapshot(bytes.NewReader(damaged)); !errors.Is(err, ErrBadSnapshot) {
				t.Fatalf("verify %d of %d bytes in round %d: %v", len(damaged), len(good), i, err)
			}
		}
		if _, err := ReadSnapshot(bytes.NewReader(good[:i])); !errors.Is(err, ErrBadSnapshot) {
			t.Fatalf("cut at byte %d: %v", i, err)
		}
	}
	if _, err := ReadSnapshot(bytes.NewReader(append(bytes.Clone(good), 0))); !errors.Is(err, ErrBadSnapshot) {
		t.Fatalf("one byte too many: %v", err)
	}
	if err := m.f.Restore(io.NopCloser(bytes.NewReader(good[:len(good)-1]))); err == nil {
		t.Fatal("a damaged snapshot was restored")
	}
	m.want("t", "key1", "value1")
}

// TestFSM_Concurrent ensures that readers and snapshots see whole entries only while applies continue: each
// entry moves one unit between two keys.
func TestFSM_Concurrent(t *testing.T) {
	m := newMachine(t)
	m.create("t")
	pair := func(n int) Command {
		return Command{Body: &Write{Ops: []Op{
			{Table: "t", Key: []byte("a"), Value: fmt.Append(nil, n)}, {Table: "t", Key: []byte("z"), Value: fmt.Append(nil, -n)},
		}}}
	}
	m.do(pair(0))
	done := make(chan struct{})
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			last := uint64(0)
			for {
				select {
				case <-done:
					return
				default:
				}
				s := m.f.State()
				a, _, _ := s.Lookup("t", []byte("a"))
				z, _, _ := s.Lookup("t", []byte("z"))
				if string(a) != "0" && "-"+string(a) != string(z) || s.Index < last {
					t.Errorf("a is %s, z is %s, index %d after %d", a, z, s.Index, last)
					return
				}
				last = s.Index
				if s, err := ReadSnapshot(bytes.NewReader(mustWrite(t, s))); err != nil || s.Index != last {
					t.Errorf("snapshot: %v", err)
					return
				}
			}
		})
	}
	for i := range 3000 {
		m.do(pair(i))
	}
	close(done)
	wg.Wait()
}

func mustWrite(t testing.TB, s *State) []byte {
	var buf bytes.Buffer
	if err := WriteSnapshot(&buf, s, SnapshotHeader{}); err != nil {
		t.Error(err)
	}
	return buf.Bytes()
}

func FuzzDecodeCommand(f *testing.F) {
	m := busy(f)
	for _, log := range m.logs[len(m.logs)-5:] {
		f.Add(log.Data)
	}
	for _, log := range m.logs[:3] {
		f.Add(log.Data)
	}
	for _, log := range caches(f, 40).logs {
		f.Add(log.Data)
	}
	c := mixed(1)
	f.Add(EncodeCommand(&c))
	f.Add(EncodeCommand(&Command{Body: &StageCommit{ID: ID{1}, IfVersion: 3}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCommand(b)
		if err != nil {
			if !errors.Is(err, ErrUnreadable) {
				t.Fatal(err)
			}
			return
		}
		if _, err := DecodeCommand(EncodeCommand(&c)); err != nil {
			t.Fatalf("what was decoded does not encode: %v", err)
		}
		x := newMachine(t)
		x.f.Apply(&LogEntry{Index: 1, Term: 1, Data: b})
	})
}

func FuzzReadSnapshot(f *testing.F) {
	f.Add(persist(f, busy(f).f))
	f.Add(persist(f, caches(f, 30).f))
	m := newMachine(f)
	m.create("t")
	m.put("t", "k", "v")
	f.Add(mustWrite(f, m.f.State()))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := ReadSnapshot(bytes.NewReader(b))
		if err != nil {
			if !errors.Is(err, ErrBadSnapshot) {
				t.Fatal(err)
			}
			return
		}
		sound(t, s.State)
		if _, err := ReadSnapshot(bytes.NewReader(mustWrite(t, s.State))); err != nil {
			t.Fatalf("what was read does not write: %v", err)
		}
	})
}

func BenchmarkApply(b *testing.B) {
	for _, n := range []int{1, 64, 256} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			m := newMachine(b)
			m.create("t")
			for i := uint64(1); b.Loop(); i++ {
				w := &Write{}
				for j := range n {
					w.Ops = append(w.Ops, Op{Table: "t", Key: fmt.Appendf(nil, "user%d@example.com", rand.IntN(100000)),
						Value: fmt.Appendf(nil, "value%d", j)})
				}
				entry := EncodeCommand(&Command{ID: WriteID{ID{3}, i}, Body: w})
				m.index++
				m.f.Apply(&LogEntry{Index: m.index, Term: 1, Data: entry})
			}
		})
	}
}
