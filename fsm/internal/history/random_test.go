package history_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/internal/history"
)

var (
	simulatedTables = []string{"a", "b", "c", "d"}
	simulatedKeys   = []string{"k0", "k1", "k2", "k3", "k4", "k5"}
	simulatedValues = []string{"", "x", "\xffy", strings.Repeat("z", 600)} // few, so that entries return to earlier values
	simulatedUsers  = []fsm.Origin{desk, script, script, {Node: "n2", Way: fsm.WayCommand}}
)

// A simulation applies random commands, and remembers what each table really was at each index.
type simulation struct {
	*machine
	random *rand.Rand
	truth  map[string]map[uint64]*fsm.Table // by name and index; nil stands for no table

	replica  *fsm.FSM // applies the same log in batches, and is restarted after each
	replayed int      // how many entries the replica has got

	knownInGaps, unknown, superseded int // how often the checks have met these cases
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	s := &simulation{
		machine: newMachine(t),
		random:  rand.New(rand.NewPCG(seed, 0)),
		truth:   map[string]map[uint64]*fsm.Table{},
		replica: fsm.New(fsm.Options{}),
	}
	s.time = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s.f.History().SetLimits(history.Limits{
		MaxChanges: pick(s, []int64{3000, 10_000, 30_000}),
		MaxOlder:   pick(s, []int64{0, 4000, 20_000}),
		MaxAll:     pick(s, []int64{0, 0, 0, 6000, 30_000}),
		MaxDropped: []int64{0, 2000, 1 << 20}[seed%3],
		MaxSpared:  []int64{0, 3000}[seed%2],
	})
	s.replica.History().SetLimits(s.f.History().Limits())
	for _, name := range simulatedTables {
		s.truth[name] = map[uint64]*fsm.Table{0: nil}
	}
	return s
}

func pick[T any](s *simulation, list []T) T { return list[s.random.IntN(len(list))] }

// run applies a command, which may be refused.
func (s *simulation) run(origin fsm.Origin, body fsm.Body) fsm.Result {
	s.time = s.time.Add(time.Duration(s.random.Int64N(int64(2 * dict.Day))))
	result := s.do(fsm.Command{Origin: origin, Body: body})
	for _, name := range simulatedTables {
		s.truth[name][s.index] = s.table(name)
	}
	return result
}

func (s *simulation) stage(origin fsm.Origin, commit fsm.Body, parts ...fsm.StagePart) {
	s.run(origin, &fsm.StageChunk{ID: fsm.ID{7}, Number: 1, Parts: parts})
	if s.run(origin, commit).Status != fsm.Applied {
		s.run(origin, &fsm.StageAbort{ID: fsm.ID{7}})
	}
}

// part returns up to count random entries for a table.
func (s *simulation) part(table string, count int) fsm.StagePart {
	entries := map[string]string{}
	for range s.random.IntN(count + 1) {
		entries[pick(s, simulatedKeys)] = pick(s, simulatedValues)
	}
	return hashPart(table, entries)
}

func (s *simulation) write(origin fsm.Origin, table string) {
	var w fsm.Write
	for range pick(s, []int{1, 1, 1, 4}) {
		w.Ops = append(w.Ops, fsm.Op{
			Kind:  pick(s, []fsm.OpKind{fsm.OpUpdate, fsm.OpUpdate, fsm.OpDelete}),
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
func (s *simulation) rename(origin fsm.Origin, from, to string) {
	earlier, _ := s.f.History().Records(s.f.State(), to)
	moved, _ := s.f.History().Records(s.f.State(), from)
	if s.run(origin, &fsm.Rename{Table: from, To: to}).Status != fsm.Applied {
		return
	}
	vacated := uint64(0)
	if len(earlier) > 0 && !history.HasRenameAt(moved, earlier[len(earlier)-1].Index) {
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
	s.truth[from] = map[uint64]*fsm.Table{s.index: nil}
}

func (s *simulation) step() {
	name, other := pick(s, simulatedTables), pick(s, simulatedTables)
	user := pick(s, simulatedUsers)
	importer := fsm.Origin{Node: user.Node, Way: pick(s, history.ImportWays), Token: user.Token}
	table := s.table(name)
	switch n := s.random.IntN(40); {
	case table == nil && n < 10:
		s.run(user, &fsm.Create{Table: name, Type: dict.TypeHash})
	case table == nil && n < 20, n < 1:
		s.rename(user, other, name)
	case table == nil, n < 4:
		s.stage(importer, &fsm.StageCommit{ID: fsm.ID{7}, Merge: n%2 == 0}, s.part(name, 8))
	case n < 8:
		s.stage(importer, &fsm.StageCommit{ID: fsm.ID{7}, IfVersion: table.Version}, s.part(name, 6), s.part(name, 2))
	case n < 10: // A sync without a difference.
		same := map[string]string{}
		for key, value := range table.All() {
			same[string(key)] = string(value)
		}
		part := hashPart(name, same)
		s.stage(importer, &fsm.StageCommit{ID: fsm.ID{7}, IfVersion: table.Version}, part)
	case n < 12 && name != other:
		s.stage(user, &fsm.StageEdit{ID: fsm.ID{7}}, s.part(name, 0), s.part(name, 1), s.part(name, 4),
			s.part(other, 0), s.part(other, 1), s.part(other, 4))
	case n < 13 && name != other:
		importer.Way = fsm.WayRestore
		s.stage(importer, &fsm.StageCommit{ID: fsm.ID{7}, Restore: true, DropOthers: s.random.IntN(3) == 0},
			s.part(name, 8), s.part(other, 8))
	case n < 14:
		s.run(user, &fsm.Drop{Table: name})
	case n < 15:
		s.run(user, &fsm.Set{Table: name, Change: dict.SettingsChange{MaxEntries: new(pick(s, []int64{0, 0, 3}))}})
	case n < 22:
		s.write(fsm.Origin{Node: user.Node, Way: fsm.WayProxywrite}, name)
	default:
		s.write(user, name)
	}
}

// checkSnapshot checks that a snapshot is read back equal, and that a node which is restarted evicts as one that is not.
func (s *simulation) checkSnapshot(t *testing.T) {
	want := s.f.History().Describe()
	read := restarted(t, s.f)
	if got := read.History().Describe(); got != want || len(read.History().Losses()) > 0 {
		t.Fatalf("at %d the snapshot has\n%s\nwant\n%s\nlosses: %v", s.index, got, want, read.History().Losses())
	}
	for _, name := range s.f.History().Names() {
		if records, _ := s.f.History().Records(s.f.State(), name); len(records) == 0 {
			t.Fatalf("at %d table %s has an empty list, which earlier releases cannot read", s.index, name)
		}
	}
	if s.f.History().Limits().MaxAll > 0 { // What fits beside the tables is decided once per batch.
		s.f = read
		return
	}
	s.replica.ApplyBatch(s.logs[s.replayed:])
	s.replayed = len(s.logs)
	if got := s.replica.History().Describe(); got != want {
		t.Fatalf("at %d the replica has\n%s\nwant\n%s", s.index, got, want)
	}
	s.replica = restarted(t, s.replica)
}

func (s *simulation) checkLimits(t *testing.T) {
	if err := s.f.History().CheckLimits(s.f.State().Size()); err != nil {
		t.Fatalf("at %d %v", s.index, err)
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
				digestText(want), h.Describe())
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
				key, found.Newest.Index, index, s.f.History().Describe())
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
