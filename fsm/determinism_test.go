package fsm

// Besides the tables, a state machine holds structures of limited size, such as the sessions and the history. If one of them chose what
// to evict by the order of a map or by the clock, the nodes would drift apart, but only after they have run for a long time.

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/internal/table"
)

// TestFSM_EqualAfterEviction ensures that state machines write equal snapshots after a log that overflows a bounded structure. Neither
// the size of raft's batches nor a restart from a snapshot may matter.
//
// Each case fails unless its structure has really evicted something. The limits are the real ones. TestHistory_Random in package history
// combines all limits of the history, with smaller numbers.
func TestFSM_EqualAfterEviction(t *testing.T) {
	for name, overflow := range map[string]func(*machine){
		"sessions":           overflowSessions,
		"checkpoints":        overflowCheckpoints,
		"max-entries":        overflowMaxEntries,
		"expire-after":       overflowExpireAfter,
		"temporary values":   overflowTemporaryValues,
		"base of an apply":   overflowBase,
		"history of changes": func(m *machine) { overflowHistory(m, WayCommand) },
		"history of caches":  func(m *machine) { overflowHistory(m, WayProxywrite) },
		"previous versions":  overflowVersions,
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.time = time.Unix(1e9, 0)
			overflow(m)
			want := persist(t, m.f)

			batched := New(Options{})
			half := len(m.logs) / 2
			batched.ApplyBatch(m.logs[:half])
			restarted := restored(t, batched)
			batched.ApplyBatch(m.logs[half:])
			restarted.ApplyBatch(m.logs[half:])

			if !bytes.Equal(persist(t, batched), want) {
				t.Error("a node that has applied the log in batches writes another snapshot")
			}
			if !bytes.Equal(persist(t, restarted), want) {
				t.Error("a node that has restarted halfway writes another snapshot")
			}
			if !slices.Equal(batched.Checkpoints(), m.f.Checkpoints()) {
				t.Errorf("the checkpoints are %v, want %v", batched.Checkpoints(), m.f.Checkpoints())
			}
		})
	}
}

// overflowSessions also ensures that exactly the least recently used sessions are evicted. A command of any other session could be
// applied twice.
func overflowSessions(m *machine) {
	const surplus = 100
	firstWrite := func(i int) WriteID {
		return WriteID{Session: ID{2, byte(i), byte(i >> 8)}, Seq: 1}
	}
	for i := range maxSessions - 1 + surplus {
		m.do(Command{Body: &Write{}}) // The machine's own session is the oldest, but stays in use.
		m.apply(Command{ID: firstWrite(i), Body: &Write{}})
	}
	for i := range maxSessions - 1 + surplus {
		if _, isKept := m.f.Outcome(firstWrite(i)); isKept != (i >= surplus) {
			m.t.Fatalf("session %d is kept: %t; want only the first %d evicted", i, isKept, surplus)
		}
	}
}

func overflowCheckpoints(m *machine) {
	for round := range keptCheckpoints + 2 {
		m.load(ID{3, byte(round)}, "staged", map[string]string{"k": "v"})
		for m.index%checkpointEvery != 0 {
			m.index++
			log := &raft.Log{Index: m.index, Term: m.term, Type: raft.LogNoop}
			m.logs = append(m.logs, log)
			m.f.Apply(log)
		}
	}
	if m.f.Checkpoints()[0].Index == checkpointEvery {
		m.t.Fatal("the first checkpoint is still kept")
	}
}

// twiceMaxRemovals returns more entries than one command may remove, so that the command has to choose among them.
func twiceMaxRemovals() map[string]string {
	entries := map[string]string{}
	for i := range 2 * maxRemovals {
		entries[fmt.Sprint("key", i)] = "v"
	}
	return entries
}

// importParts stages some parts, and commits them.
func (m *machine) importParts(parts ...StagePart) {
	m.t.Helper()
	m.chunk(ID{4}, 1, parts...)
	if err := m.do(Command{Body: &StageCommit{ID: ID{4}}}).Err(); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) wantLen(name string, want int) {
	m.t.Helper()
	if got := tableOf(m.f, name).Len(); got != want {
		m.t.Fatalf("table %s has %d entries, want %d", name, got, want)
	}
}

func overflowMaxEntries(m *machine) {
	const limit = 100
	m.cached("t", dict.Settings{MaxEntries: limit})
	m.importParts(hashPart("t", twiceMaxRemovals()))
	for i := range limit / 2 {
		m.put("t", fmt.Sprint("new", i), "v")
	}
	m.wantLen("t", limit)
}

func overflowExpireAfter(m *machine) {
	m.cached("t", dict.Settings{ExpireAfter: time.Minute})
	m.importParts(hashPart("t", twiceMaxRemovals()))
	m.pass("t", time.Second)
	m.pass("t", time.Hour)
	m.wantLen("t", maxRemovals)
}

func overflowTemporaryValues(m *machine) {
	m.importParts(hashPart("t", nil), temporaryPart("t", twiceMaxRemovals()))
	m.do(Command{Body: &ExpireItems{Table: "t", Now: 3e9}})
	m.wantLen("t", maxRemovals)
}

// largeEntries returns entries of so many MiB in all, whose values repeat one letter.
func largeEntries(mebibytes int, letter byte) map[string]string {
	value := string(bytes.Repeat([]byte{letter}, dict.MaxValueLen))
	entries := map[string]string{}
	for i := range mebibytes << 20 / len(value) {
		entries[fmt.Sprint("key", i)] = value
	}
	return entries
}

// overflowBase deletes more than a base can remember of the deployed table.
func overflowBase(m *machine) {
	base, err := table.NewBase(1, func(func([]byte, dict.Item) bool) {})
	if err != nil {
		m.t.Fatal(err)
	}
	records := map[string]string{}
	for key, value := range base.Records().All() {
		records[string(key)] = string(value)
	}
	entries := largeEntries(9, 'a')
	m.importParts(hashPart("t", entries), StagePart{Table: "t", Type: TypeBase, Blocks: packedtest.Blocks(records)})
	if !tableOf(m.f, "t").Base().IsKnown() {
		m.t.Fatal("the table has no base")
	}

	for _, key := range slices.Sorted(maps.Keys(entries)) {
		m.remove("t", key)
	}
	if tableOf(m.f, "t").Base().IsKnown() {
		m.t.Fatal("the base is still within its limit")
	}
}

// equalTables are changed alike and by writers of their own, so that an eviction of history has to break a tie.
var equalTables = []string{"a", "b", "c", "d"}

// untilHistoryShrinks changes each of equalTables in turn, until the history has evicted a record.
func (m *machine) untilHistoryShrinks(change func(name string, round int)) {
	m.t.Helper()
	previous := 0
	for round := range 200 {
		for _, name := range equalTables {
			change(name, round)
			count := m.countRecords(equalTables)
			if count <= previous {
				return
			}
			previous = count
		}
	}
	m.t.Fatal("the history has evicted nothing")
}

func (m *machine) countRecords(names []string) int {
	count := 0
	for _, name := range names {
		records, _ := m.f.History().Records(m.f.State(), name)
		count += len(records)
	}
	return count
}

func overflowHistory(m *machine, way Way) {
	for _, name := range equalTables {
		m.create(name)
	}
	m.untilHistoryShrinks(func(name string, round int) {
		op := Op{
			Way:   way,
			Table: name,
			Key:   []byte("key"),
			Value: bytes.Repeat([]byte{'a' + byte(round%26)}, dict.MaxValueLen),
		}
		m.do(Command{Origin: Origin{Token: name}, Body: &Write{Ops: []Op{op}}})
	})
}

func overflowVersions(m *machine) {
	testkit.Slow(m.t)
	m.untilHistoryShrinks(func(name string, round int) {
		m.chunk(ID{4}, 1, hashPart(name, largeEntries(1, 'a'+byte(round%26))))
		m.do(Command{Origin: Origin{Token: name}, Body: &StageCommit{ID: ID{4}}})
	})
}
