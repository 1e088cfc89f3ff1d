package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/dict"
	"postraft/dict/testkit"
)

var (
	simulatedTables = []string{"a", "b", "c", "d"}
	simulatedKeys   = []string{"k0", "k1", "k2", "k3", "k4", "k5"}
	simulatedValues = []string{"", "x", "\xffy", strings.Repeat("z", 600)} // few, so that entries return to earlier values
	simulatedUsers  = []Origin{desk, script, script, {Node: "n2", Way: WayCommand}}
)

// A simulation applies random commands, and remembers what each table really was at each index.
type simulation struct {
	*machine
	random *rand.Rand
	truth  map[string]map[uint64]*Table // by name and index; nil stands for no table

	replica  *FSM // applies the same log in batches, and is restarted after each
	replayed int  // how many entries the replica has got

	knownInGaps, unknown, superseded int // how often the checks have met these cases
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	s := &simulation{
		machine: newMachine(t),
		random:  rand.New(rand.NewPCG(seed, 0)),
		truth:   map[string]map[uint64]*Table{},
		replica: New(Options{}),
	}
	s.time = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s.f.history.historyLimits = historyLimits{
		maxChanges: pick(s, []int64{3000, 10_000, 30_000}),
		maxOlder:   pick(s, []int64{0, 4000, 20_000}),
		maxAll:     pick(s, []int64{0, 0, 0, 6000, 30_000}),
	}
	s.replica.history.historyLimits = s.f.history.historyLimits
	for _, name := range simulatedTables {
		s.truth[name] = map[uint64]*Table{0: nil}
	}
	return s
}

func pick[T any](s *simulation, list []T) T { return list[s.random.IntN(len(list))] }

// run applies a command, which may be refused.
func (s *simulation) run(origin Origin, body Body) Result {
	s.index++
	s.time = s.time.Add(time.Duration(s.random.Int64N(int64(2 * dict.Day))))
	command := &Command{ID: WriteID{Session: ID{1}, Seq: s.index}, Origin: origin, Body: body}
	log := &raft.Log{Index: s.index, Term: 1, AppendedAt: s.time, Data: EncodeCommand(command)}
	s.logs = append(s.logs, log)
	result := s.f.Apply(log).(Result)
	for _, name := range simulatedTables {
		s.truth[name][s.index] = s.table(name)
	}
	return result
}

func (s *simulation) stage(origin Origin, commit Body, parts ...StagePart) {
	s.run(origin, &StageChunk{ID: ID{7}, Number: 1, Parts: parts})
	if s.run(origin, commit).Status != Applied {
		s.run(origin, &StageAbort{ID{7}})
	}
}

// part returns up to count random entries for a table.
func (s *simulation) part(table string, count int) StagePart {
	entries := map[string]string{}
	for range s.random.IntN(count + 1) {
		entries[pick(s, simulatedKeys)] = pick(s, simulatedValues)
	}
	return StagePart{Table: table, Type: dict.TypeHash, Blocks: blocksOf(s.t, entries)}
}

func (s *simulation) write(origin Origin, table string) {
	var w Write
	for range pick(s, []int{1, 1, 1, 4}) {
		w.Ops = append(w.Ops, Op{
			Kind:  pick(s, []OpKind{OpUpdate, OpUpdate, OpDelete}),
			Way:   origin.Way,
			Table: table,
			Key:   []byte(pick(s, simulatedKeys[:1+s.random.IntN(len(simulatedKeys))])),
			Value: []byte(pick(s, simulatedValues)),
		})
	}
	s.run(origin, &w)
}

// rename renames a table. The past of the new name becomes that of the table, except where the history has an earlier table
// of that name.
func (s *simulation) rename(origin Origin, from, to string) {
	earlier, _ := s.f.History().Records(s.f.State(), to)
	moved, _ := s.f.History().Records(s.f.State(), from)
	if s.run(origin, &Rename{Table: from, To: to}).Status != Applied {
		return
	}
	vacated := uint64(0)
	if len(earlier) > 0 && !hasRenameAt(moved, earlier[len(earlier)-1].Index) {
		vacated = earlier[len(earlier)-1].Index
	}
	for index := vacated; index < s.index; index++ {
		was, exists := s.truth[from][index]
		if exists {
			s.truth[to][index] = was
		} else {
			delete(s.truth[to], index)
		}
	}
	s.truth[from] = map[uint64]*Table{s.index: nil}
}

func (s *simulation) step() {
	name, other := pick(s, simulatedTables), pick(s, simulatedTables)
	user := pick(s, simulatedUsers)
	importer := Origin{Node: user.Node, Way: pick(s, imports), Token: user.Token}
	table := s.table(name)
	switch n := s.random.IntN(40); {
	case table == nil && n < 10:
		s.run(user, &Create{Table: name, Type: dict.TypeHash})
	case table == nil && n < 20, n < 1:
		s.rename(user, other, name)
	case table == nil, n < 4:
		s.stage(importer, &StageCommit{ID: ID{7}, Merge: n%2 == 0}, s.part(name, 8))
	case n < 8:
		s.stage(importer, &StageCommit{ID: ID{7}, IfVersion: table.Version}, s.part(name, 6), s.part(name, 2))
	case n < 10: // A sync without a difference.
		same := map[string]string{}
		for key, value := range table.All() {
			same[string(key)] = string(value)
		}
		part := StagePart{Table: name, Type: dict.TypeHash, Blocks: blocksOf(s.t, same)}
		s.stage(importer, &StageCommit{ID: ID{7}, IfVersion: table.Version}, part)
	case n < 12 && name != other:
		s.stage(user, &StageEdit{ID{7}}, s.part(name, 0), s.part(name, 1), s.part(name, 4),
			s.part(other, 0), s.part(other, 1), s.part(other, 4))
	case n < 13 && name != other:
		importer.Way = WayRestore
		s.stage(importer, &StageCommit{ID: ID{7}, Restore: true, DropOthers: s.random.IntN(3) == 0}, s.part(name, 8), s.part(other, 8))
	case n < 14:
		s.run(user, &Drop{name})
	case n < 15:
		s.run(user, &Set{Table: name, Change: dict.SettingsChange{MaxEntries: new(pick(s, []int64{0, 0, 3}))}})
	case n < 22:
		s.write(Origin{Node: user.Node, Way: WayProxywrite}, name)
	default:
		s.write(user, name)
	}
}

// describeHistory returns all that a History holds or has derived.
func describeHistory(h *History) string {
	var text strings.Builder
	fmt.Fprintln(&text, h.completeSince, h.usage, slices.Sorted(maps.Keys(h.protected)))
	for _, name := range h.Names() {
		t := h.tables[name]
		fmt.Fprintln(&text, name, t.name, t.completeSince, t.newestChange, t.lastVersion)
		for _, r := range t.records {
			fmt.Fprintln(&text, r.Index, r.Time.UnixNano(), r.Origin, r.flags(), string(r.Key), len(r.Old), len(r.New))
			if r.Before != nil {
				fmt.Fprintln(&text, r.Before.Digest(), r.Before.Type, r.Before.Version, r.Before.Settings)
			}
		}
	}
	return text.String()
}

// checkSnapshot checks that a snapshot is read back equal, and that a node which is restarted evicts as one that is not.
func (s *simulation) checkSnapshot(t *testing.T) {
	want := describeHistory(&s.f.history)
	read := restarted(t, s.f)
	if got := describeHistory(&read.history); got != want || len(read.History().Losses()) > 0 {
		t.Fatalf("at %d the snapshot has\n%s\nwant\n%s\nlosses: %v", s.index, got, want, read.History().Losses())
	}
	for name, table := range s.f.history.tables {
		if len(table.records) == 0 {
			t.Fatalf("at %d table %s has an empty list, which earlier releases cannot read", s.index, name)
		}
	}
	if s.f.history.maxAll > 0 { // What fits beside the tables is decided once per batch.
		s.f = read
		return
	}
	s.replica.ApplyBatch(s.logs[s.replayed:])
	s.replayed = len(s.logs)
	if got := describeHistory(&s.replica.history); got != want {
		t.Fatalf("at %d the replica has\n%s\nwant\n%s", s.index, got, want)
	}
	s.replica = restarted(t, s.replica)
}

func (s *simulation) checkLimits(t *testing.T) {
	h := &s.f.history
	u := h.usage
	versions := u[classLastVersion] + u[classOlderVersion]
	if u[classChange] > h.maxChanges || u[classChange]+u[classCache] > h.maxChanges+h.maxChanges/cacheShare ||
		u[classOlderVersion] > h.maxOlder || u[classProtected] > h.maxProtected() ||
		h.maxAll > 0 && versions > 0 && s.f.State().Size()+u.total()-u[classProtected] > h.maxAll {
		t.Fatalf("at %d the usage is %v, and the limits are %+v", s.index, u, h.historyLimits)
	}
}

// checkVersions checks that each version that the history claims to know or lists is what the table really was.
func (s *simulation) checkVersions(t *testing.T, name string) {
	state, h := s.f.State(), s.f.History()
	_, begin := h.Records(state, name)
	for index := s.index - min(s.index, 120); index <= s.index; index++ {
		got, known := h.At(state, name, index)
		want, exists := s.truth[name][index]
		switch {
		case !known && index < begin:
			s.unknown++
		case !known || !exists || digestText(got) != digestText(want):
			t.Fatalf("at %d, table %s as of %d: known %v, %s, want %s\n%s", s.index, name, index, known, digestText(got),
				digestText(want), describeHistory(h))
		case index < begin:
			s.knownInGaps++
		}
	}
	versions, _ := h.Versions(state, name)
	for _, r := range versions {
		s.wantVersion(name, r.Before.Version, r.Before)
	}
}

// checkKey checks that the events of a key are true, and that no change is missing after the one that is called the newest.
func (s *simulation) checkKey(t *testing.T, name string, key []byte) {
	found := s.f.History().Key(s.f.State(), name, key)
	for i, e := range found.Events {
		isLastOfEntry := i == len(found.Events)-1 || found.Events[i+1].Index != e.Index
		table := s.truth[name][e.Index]
		mayHaveExpired := table != nil && table.Settings.IsCache()
		if isLastOfEntry && e.Whole && !mayHaveExpired && !sameValue(e.New, table.Item(key).Current().Value) {
			t.Fatalf("at %d, table %s, key %s: wrong value after change %d", s.index, name, key, e.Index)
		}
	}
	if found.Superseded {
		s.superseded++
		if found.Newest.Index > found.Begin {
			t.Fatalf("at %d, table %s, key %s: change %d is superseded without a gap", s.index, name, key, found.Newest.Index)
		}
	}
	if found.Newest == nil || found.Superseded {
		return
	}
	for index := found.Newest.Index + 1; index <= s.index; index++ {
		if !sameValue(found.Newest.New, s.truth[name][index].Item(key).Current().Value) {
			t.Fatalf("at %d, table %s, key %s: change %d is called the newest, but the entry differs at %d\n%s", s.index, name,
				key, found.Newest.Index, index, describeHistory(s.f.History()))
		}
	}
}

// TestHistory_Random ensures, for random commands and small limits, that the history stays within its limits, never gives a
// wrong answer because of a gap, is read back equal from a snapshot, and depends neither on restarts nor on raft's batches.
func TestHistory_Random(t *testing.T) {
	t.Parallel()
	knownInGaps, unknown, superseded := 0, 0, 0
	for seed := range testkit.Size[uint64](12, 3000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newSimulation(t, seed)
			for range 20 {
				for range 12 {
					s.step()
					s.checkLimits(t)
				}
				s.checkSnapshot(t)
				for _, name := range simulatedTables {
					s.checkVersions(t, name)
					for _, key := range simulatedKeys {
						s.checkKey(t, name, []byte(key))
					}
				}
			}
			knownInGaps += s.knownInGaps
			unknown += s.unknown
			superseded += s.superseded
		})
	}
	if min(knownInGaps, unknown, superseded) == 0 {
		t.Errorf("a case did not occur: %d versions known in gaps, %d unknown, %d keys superseded", knownInGaps, unknown, superseded)
	}
}

// sameValue compares two values. Nil stands for no entry, which differs from an empty value.
func sameValue(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
