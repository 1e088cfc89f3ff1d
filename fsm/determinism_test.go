package fsm

// Besides the tables, a state machine holds structures of limited size, such as the sessions and the history. If one of them chose what
// to evict by the order of a map or by the clock, the nodes would drift apart, but only after they have run for a long time.
//
// Each function named overflow... drives one structure beyond its limit. It gets a machine, which applies commands to the state machine
// m.f as raft would, and keeps their log entries in m.logs. The test then replays that log on other state machines.

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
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

// overflowCheckpoints fills the log with empty entries. It also leaves several imports unfinished, because their stages are in a map.
func overflowCheckpoints(m *machine) {
	for round := range keptCheckpoints + 2 {
		m.load(ID{3, byte(round)}, "staged", map[string]string{"k": "v"})
		for m.index%checkpointEvery != 0 {
			m.index++
			log := &LogEntry{Index: m.index, Term: m.term, IsInternal: true}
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

// reusedStage is the ID of all imports, which follow one another.
var reusedStage = ID{4}

// importParts stages some parts, and commits them.
func (m *machine) importParts(parts ...StagePart) {
	m.t.Helper()
	m.chunk(reusedStage, 1, parts...)
	if err := m.do(Command{Body: &StageCommit{ID: reusedStage}}).Err(); err != nil {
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

// overflowExpireAfter advances the clock of a cache until all its entries are too old at once.
func overflowExpireAfter(m *machine) {
	m.cached("t", dict.Settings{ExpireAfter: time.Minute})
	m.importParts(hashPart("t", twiceMaxRemovals()))
	m.pass("t", time.Second)
	m.pass("t", time.Hour)
	m.wantLen("t", maxRemovals)
}

func overflowTemporaryValues(m *machine) {
	m.importParts(hashPart("t", nil), temporaryPart("t", twiceMaxRemovals()))
	allDue := time.Date(2100, time.January, 1, 0, 0, 0, 0, time.UTC)
	m.do(Command{Body: &ExpireItems{Table: "t", Now: allDue.Unix()}})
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

// newBasePart returns the part with which "postraft apply" gives a table a new base.
func (m *machine) newBasePart(name string) StagePart {
	empty := table.New(&packed.Table{}, dict.TypeHash, 0, dict.Settings{})
	base, err := NewBase(Deployment{Stamp: 1, FileDigest: "digest", File: empty, Table: empty})
	if err != nil {
		m.t.Fatal(err)
	}
	records := map[string]string{}
	for key, value := range base.Records().All() {
		records[string(key)] = string(value)
	}
	return StagePart{Table: name, Type: TypeBase, Blocks: packedtest.Blocks(records)}
}

// overflowBase deletes all entries of a large table. Its base remembers the previous value of each key that has changed since the last
// apply, and becomes unknown when those values exceed its limit.
func overflowBase(m *machine) {
	const limitInMiB = 8
	entries := largeEntries(limitInMiB+1, 'a')
	m.importParts(hashPart("t", entries), m.newBasePart("t"))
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

// TestFSM_DigestOfUnknownBase ensures that the digest of an applied file outlasts its base, also in a snapshot, at no cost to the history.
func TestFSM_DigestOfUnknownBase(t *testing.T) {
	m := newMachine(t)
	overflowBase(m)
	copied := restored(t, m.f)
	if base := tableOf(copied, "t").Base(); base.IsKnown() || base.FileDigest() != "digest" {
		t.Errorf("the base has %d records, and the digest %q", base.Records().Len(), base.FileDigest())
	}
	if got, want := copied.History().CompleteSince(), m.f.History().CompleteSince(); got != want {
		t.Errorf("the history is complete since %d, want %d", got, want)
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

// overflowHistory keeps overwriting one large value in each table. The way of writing decides which limit of the history applies.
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

// overflowVersions keeps replacing whole tables, whose previous versions stay in the history.
func overflowVersions(m *machine) {
	testkit.Long(m.t)
	m.untilHistoryShrinks(func(name string, round int) {
		m.chunk(reusedStage, 1, hashPart(name, largeEntries(1, 'a'+byte(round%26))))
		m.do(Command{Origin: Origin{Token: name}, Body: &StageCommit{ID: reusedStage}})
	})
}
