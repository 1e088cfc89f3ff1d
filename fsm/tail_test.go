package fsm

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/fsm/internal/packedtest"
)

// A randomLog appends random commands to the log of a machine. It has few keys and values, so that changes often undo each other.
type randomLog struct {
	*machine
	random *rand.Rand
}

const (
	copyTable      = "fallback.boxes.3f9c01"
	copyDefinition = "0123456789abcdef"
)

func pick[T any](random *rand.Rand, choices ...T) T {
	return choices[random.IntN(len(choices))]
}

func (l randomLog) hashTable() string { return pick(l.random, "hash", "hash", "cache") }
func (l randomLog) anyTable() string {
	return pick(l.random, "hash", "cache", "cidr", "regexp", "other")
}
func (l randomLog) key() string   { return pick(l.random, "ann", "bob", "10.0.0.1") }
func (l randomLog) value() string { return pick(l.random, "OK", "REJECT") }

// item returns an encoded item with any combination of layers. A temporary value expires at the Unix time 100 or 200.
func (l randomLog) item(rank func() uint64) string {
	var item dict.Item
	if l.random.IntN(2) == 0 {
		item.Permanent = dict.Layer{Value: []byte(l.value()), Note: pick(l.random, "", "note"), Rank: rank()}
	}
	if l.random.IntN(2) == 0 {
		item.Temporary = dict.Layer{Value: []byte(l.value()), Rank: rank()}
		item.Expires = time.Unix(pick[int64](l.random, 100, 200), 0)
	}
	return string(item.Encode())
}

// setItem gives one key an item, as a ban or a put with a note does.
func (l randomLog) setItem(table, key, item string) {
	id := ID{1, byte(l.index)}
	empty := StagePart{Table: table, Type: dict.TypeHash}
	items := StagePart{Table: table, Type: TypeItems, Blocks: packedtest.Blocks(map[string]string{key: item})}
	l.chunk(id, 1, empty, empty, empty, items)
	l.do(Command{Body: &Commit{ID: id}})
}

// importTable stages random content of a type in two chunks, and then commits or aborts it.
func (l randomLog) importTable(table, typ string, settings dict.Settings) {
	entries := map[string]string{}
	for _, line := range []string{"00000001", "00000002"} {
		switch typ {
		case dict.TypeCIDR:
			entries[line] = pick(l.random, "10.0.0.0/8 ", "10.0.0.1 ", "2001:db8::/32 ") + l.value()
		case dict.TypeRegexp:
			entries[line] = pick(l.random, "/^a/ "+l.value(), "/n/ "+l.value(), "/^(b.*)/ $1")
		default:
			entries[l.key()] = l.value()
		}
	}
	id := ID{2, byte(l.index)}
	l.chunk(id, 1, StagePart{Table: table, Type: typ, Settings: settings})
	l.chunk(id, 2, StagePart{Blocks: packedtest.Blocks(entries)})
	l.do(Command{Body: pick[Body](l.random, &StageCommit{ID: id}, &StageCommit{ID: id, Restore: true}, &StageAbort{ID: id})})
}

// appendChange appends the entries of one change. Some changes are refused, and some have no effect.
func (l randomLog) appendChange() {
	switch l.random.IntN(16) {
	case 0, 1:
		l.put(l.hashTable(), l.key(), l.value())
	case 2:
		l.remove(l.hashTable(), l.key())
	case 3, 4:
		l.setItem("hash", l.key(), l.item(func() uint64 { return 0 }))
	case 5, 6, 7:
		network := pick(l.random, "10.0.0.1", "10.0.0.2", "10.0.0.0/24", "0.0.0.0/0", "2001:db8::1")
		l.setItem("cidr", network, l.item(func() uint64 { return 1 + l.random.Uint64N(3) }))
	case 8, 9:
		typ := pick(l.random, dict.TypeHash, dict.TypeCIDR, dict.TypeRegexp)
		l.importTable(typ, typ, dict.Settings{})
	case 10:
		l.do(Command{Body: &ExpireItems{Table: pick(l.random, "hash", "cidr"), Now: 100}})
	case 11, 12:
		key := pick(l.random, "ann@example.com", "{user}@example.com", "{incomplete}")
		if l.random.IntN(2) == 0 {
			l.remove(copyTable, key)
		} else {
			l.put(copyTable, key, pick(l.random, "OK one", "OK two"))
		}
	case 13:
		l.set("cache", pick(l.random, dict.SettingsChange{MaxEntries: new(1 + l.random.Int64N(3))},
			dict.SettingsChange{MaxStaleness: new(pick(l.random, 0, time.Hour))}))
	case 14:
		l.importTable(l.anyTable(), dict.TypeHash, dict.Settings{NoUTF8: l.random.IntN(2) == 0})
	default:
		name := l.anyTable()
		l.do(Command{Body: pick[Body](l.random, &Drop{Table: name}, &Create{Table: name, Type: dict.TypeHash},
			&Rename{Table: name, To: "other"}, &Write{})})
	}
}

// committedLog returns a log that has one table of each kind.
func committedLog(t *testing.T, seed uint64) randomLog {
	l := randomLog{machine: newMachine(t), random: rand.New(rand.NewPCG(seed, 0))}
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR, dict.TypeRegexp} {
		l.do(Command{Body: &Create{Table: typ, Type: TableType(typ)}})
	}
	l.cached("cache", dict.Settings{MaxEntries: 2})
	l.create(copyTable)
	l.put(copyTable, "{definition}", copyDefinition)
	l.put(copyTable, "{user}@{domain}", "NOKEY")
	for range 12 {
		l.appendChange()
	}
	return l
}

// A unixClock always shows the same second.
type unixClock int64

func (c unixClock) Now() time.Time { return time.Unix(int64(c), 0) }

// describeAnswer returns the result of a lookup as a text.
func describeAnswer(value []byte, found bool, err error) string {
	if errors.Is(err, dict.ErrRetry) {
		return "RETRY"
	}
	return fmt.Sprintf("%q %t %v", value, found, err)
}

// modelAnswer is the naive model of a lookup: it asks every prefix, and waits unless all of them agree.
func modelAnswer(prefixes []*State, name string, query dict.Query) string {
	want := describeAnswer(prefixes[0].LookupQuery(name, query))
	for i := 1; i < len(prefixes); i++ {
		before, _ := prefixes[i-1].TableInfo(name)
		after, _ := prefixes[i].TableInfo(name)
		takesOtherKeys := before.Type != after.Type || before.Settings.NoUTF8 != after.Settings.NoUTF8
		becomesTooOld := before.Settings.MaxStaleness == 0 && after.Settings.MaxStaleness > 0
		if takesOtherKeys || becomesTooOld || describeAnswer(prefixes[i].LookupQuery(name, query)) != want {
			return "RETRY"
		}
	}
	return want
}

// describeTables returns a text that changes with the type, the settings and the items of each table.
func describeTables(s *State) string {
	var text strings.Builder
	for _, info := range s.Tables() {
		fmt.Fprintln(&text, info.Name, info.Type, info.Digest, info.MetadataDigest, info.Settings)
	}
	return text.String()
}

// checkAgainstPrefixes compares a State that has a tail with the States after all prefixes of that tail.
func checkAgainstPrefixes(got *State, prefixes []*State) error {
	changesTable := slices.ContainsFunc(prefixes, func(s *State) bool { return describeTables(s) != describeTables(prefixes[0]) })
	if got.HasUncommittedTail() != changesTable {
		return fmt.Errorf("HasUncommittedTail is %t", got.HasUncommittedTail())
	}
	for _, name := range []string{"hash", "cache", "cidr", "regexp", "other"} {
		for _, key := range []string{"ann", "bob", "10.0.0.1", "10.0.0.2", "10.1.0.1", "11.0.0.1", "2001:db8::1"} {
			for _, clock := range []dict.Clock{nil, unixClock(150)} {
				query := dict.Query{Key: []byte(key), Budget: math.MaxInt, Clock: clock}
				answer := describeAnswer(got.LookupQuery(name, query))
				if want := modelAnswer(prefixes, name, query); answer != want {
					return fmt.Errorf("%s in table %s at the time %v is %s, want %s", key, name, clock, answer, want)
				}
			}
		}
	}
	return checkFallbackCopy(got, prefixes)
}

// checkFallbackCopy verifies each answer of the copy. The copy reads several entries for one key, so it may wait although no prefix
// changes its answer. It must not wait if the tail leaves its table alone.
func checkFallbackCopy(got *State, prefixes []*State) error {
	boxes := fallback.Copy{RaftTable: copyTable, QueryDigest: copyDefinition}
	isWaiting := slices.Contains(got.WaitingTables(), copyTable)
	for _, key := range []string{"ann@example.com", "zoe@example.com", "zoe@example.net"} {
		answer, err := boxes.Lookup(got, []byte(key))
		if err != nil && isWaiting {
			continue
		}
		for _, prefix := range prefixes {
			want, wantErr := boxes.Lookup(prefix, []byte(key))
			if answer != want || (err == nil) != (wantErr == nil) {
				return fmt.Errorf("the fallback copy answers %s with %v, %v, but at index %d with %v, %v", key, answer, err,
					prefix.Index, want, wantErr)
			}
		}
	}
	return nil
}

// TestFSM_RandomTails ensures that a lookup is answered if, and only if, every prefix of the tail gives that answer, and that a tail
// which changes no table blocks nothing. Both must also hold while a leader commits the tail entry by entry.
func TestFSM_RandomTails(t *testing.T) {
	for seed := range uint64(300) {
		log := committedLog(t, seed)
		committed := log.logs
		log.logs = nil
		for range 1 + log.random.IntN(8) {
			log.appendChange()
		}
		tail := log.logs

		model := New(Options{})
		model.ApplyBatch(committed)
		prefixes := []*State{model.State()}
		for _, entry := range tail {
			model.Apply(entry)
			prefixes = append(prefixes, model.State())
		}

		restarted := New(Options{})
		restarted.ApplyBatch(committed)
		restarted.SetUncommittedTail(tail)
		for applied := range prefixes {
			restarted.ApplyBatch(tail[:applied])
			if err := checkAgainstPrefixes(restarted.State(), prefixes[applied:]); err != nil {
				t.Fatalf("seed %d, after %d of %d entries: %v", seed, applied, len(tail), err)
			}
		}
	}
}

// TestFSM_UnreadableTail ensures that all lookups wait if the tail has an entry that this node cannot decode, and that the node continues
// once a leader has replaced that entry.
func TestFSM_UnreadableTail(t *testing.T) {
	m := newMachine(t)
	m.create("t")
	m.f.SetUncommittedTail([]*LogEntry{
		{Index: m.index + 1, Term: m.term, IsInternal: true},
		{Index: m.index + 2, Term: m.term, Data: []byte("from a newer version")},
	})
	if _, _, err := m.f.State().Lookup("t", []byte("k")); !errors.Is(err, dict.ErrRetry) {
		t.Errorf("a lookup gets %v", err)
	}
	m.term++
	m.put("t", "k", "v")
	m.want("t", "k", "v")
}
