package state

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/internal/table"
)

// withChanges returns a State at index 3 with the first version of the table "t", and with one uncommitted entry for each other version.
// A nil table does not exist.
func withChanges(versions ...*table.Table) *State {
	untouched := newTable(dict.TypeHash, nil)
	stateWith := func(version int) *State {
		tables := map[string]*table.Table{"untouched": untouched}
		if versions[version] != nil {
			tables["t"] = versions[version]
		}
		return New(3+uint64(version), 2, tables)
	}
	tail := NewTail(stateWith(0))
	for version := 1; version < len(versions); version++ {
		tail.Append(stateWith(version))
	}
	return WithTail(stateWith(0), tail)
}

// withItem returns a table in which a key or a single network has another item.
func withItem(t *table.Table, key string, item dict.Item) *table.Table {
	editor := t.EditItems()
	editor.Set([]byte(key), item)
	return editor.Table()
}

// withNetwork returns a cidr table in which a single network has a permanent value.
func withNetwork(t *table.Table, network, value string) *table.Table {
	return withItem(t, network, dict.Item{Permanent: dict.Layer{Value: []byte(value), Rank: 1}})
}

func hashTable(keysAndValues ...string) *table.Table {
	entries := map[string]string{}
	for pair := range slices.Chunk(keysAndValues, 2) {
		entries[pair[0]] = pair[1]
	}
	return newTable(dict.TypeHash, entries)
}

func ruleTable(typ, first, second string) *table.Table {
	return newTable(typ, map[string]string{"00000001": first, "00000002": second})
}

// answerOf returns the value of a key in the table "t", or else NOKEY or RETRY.
func answerOf(s *State, key string, flags dict.Flags) string {
	value, found, err := s.LookupFlags("t", []byte(key), flags)
	switch {
	case errors.Is(err, errUncommittedTail):
		return "RETRY"
	case err != nil:
		return err.Error()
	case !found:
		return "NOKEY"
	default:
		return string(value)
	}
}

// TestTail_Answers ensures that a lookup waits if, and only if, the tail would change its answer. That includes a tail whose second
// entry undoes its first.
func TestTail_Answers(t *testing.T) {
	asciiOnly := hashTable("k", "1")
	asciiOnly.Settings.NoUTF8 = true
	neverStale := hashTable("k", "1")
	neverStale.Settings.MaxStaleness = time.Hour
	networks := ruleTable(dict.TypeCIDR, "10.0.0.0/8 OK", "11.0.0.0/8 REJECT")
	var manyEntries []string
	for i := range maxIndexedKeys + 1 {
		manyEntries = append(manyEntries, fmt.Sprint(i), "1")
	}
	for name, test := range map[string]struct {
		before *table.Table
		after  *table.Table
		flags  dict.Flags
		want   map[string]string // by key
	}{
		"import": {
			before: hashTable("same", "1", "changed", "1", "deleted", "1"),
			after:  hashTable("same", "1", "changed", "2", "added", "1"),
			want:   map[string]string{"same": "1", "absent": "NOKEY", "changed": "RETRY", "deleted": "RETRY", "added": "RETRY"},
		},
		"large import": {
			before: hashTable("0", "1", "deleted", "1"),
			after:  hashTable(manyEntries...),
			want:   map[string]string{"0": "1", "absent": "NOKEY", "deleted": "RETRY", "999": "RETRY"},
		},
		"single network": {
			before: networks,
			after:  withNetwork(networks, "10.0.0.0/7", "REJECT"),
			want:   map[string]string{"10.0.0.1": "RETRY", "11.0.0.1": "REJECT", "12.0.0.1": "NOKEY", "host.example": "NOKEY"},
		},
		"network": {
			before: ruleTable(dict.TypeCIDR, "10.0.0.0/8 OK", "11.0.0.0/8 REJECT"),
			after:  ruleTable(dict.TypeCIDR, "10.1.0.0/16 REJECT", "10.0.0.0/7 OK"),
			want:   map[string]string{"10.0.0.1": "OK", "12.0.0.1": "NOKEY", "10.1.0.1": "RETRY", "11.0.0.1": "RETRY"},
		},
		"rule": {
			before: ruleTable(dict.TypeRegexp, "/^(.*)@x$/ $1", "/@/ old"),
			after:  ruleTable(dict.TypeRegexp, "/^(.*)@x$/ $1", "/@/ new"),
			want:   map[string]string{"ann@x": "ann", "ann": "NOKEY", "ann@y": "RETRY"},
		},
		"rule without substitution": {
			before: ruleTable(dict.TypeRegexp, "/^(.*)@x$/ $1", "/@y/ same"),
			after:  ruleTable(dict.TypeRegexp, "/^(.*)@.$/ $1", "/@/ same"),
			flags:  dict.NoRegSub,
			want:   map[string]string{"ann@x": "RETRY", "ann@y": "same"},
		},
		"empty value": {
			before: ruleTable(dict.TypeRegexp, "/^(a?)x$/ $1", "/b/ same"),
			after:  ruleTable(dict.TypeRegexp, "/^(a)x$/ $1", "/b/ same"),
			want:   map[string]string{"x": "RETRY"},
		},
		"created":       {after: hashTable(), want: map[string]string{"k": "RETRY"}},
		"dropped":       {before: hashTable(), want: map[string]string{"k": "RETRY"}},
		"max-staleness": {before: hashTable("k", "1"), after: neverStale, want: map[string]string{"k": "RETRY"}},
		"other type":    {before: hashTable(), after: newTable(dict.TypeCIDR, nil), want: map[string]string{"k": "RETRY"}},
		"other folding": {before: hashTable("k", "1"), after: asciiOnly, want: map[string]string{"ä": "RETRY"}},
	} {
		for _, s := range []*State{withChanges(test.before, test.after), withChanges(test.before, test.after, test.before)} {
			for key, want := range test.want {
				if got := answerOf(s, key, test.flags); got != want {
					t.Errorf("%s: the answer for %s is %s, want %s", name, key, got, want)
				}
			}
			if got := s.WaitingTables(); !slices.Equal(got, []string{"t"}) {
				t.Errorf("%s: the waiting tables are %q", name, got)
			}
			if _, _, _, err := s.Next("t", nil); !errors.Is(err, dict.ErrRetry) {
				t.Errorf("%s: a sequence gets %v", name, err)
			}
		}
	}
}

// TestTail_SameEntries ensures that a tail which changes no table blocks nothing, and that no lookup waits for a note.
func TestTail_SameEntries(t *testing.T) {
	if withChanges(hashTable("k", "1"), hashTable("k", "1")).HasUncommittedTail() {
		t.Error("an import of the same entries counts as a change")
	}
	s := withChanges(hashTable("k", "1"), withItem(hashTable(), "k", dict.PlainItem([]byte("1")).WithNote("new")))
	if !s.HasUncommittedTail() {
		t.Error("a note does not count as a change")
	}
	if _, _, found, err := s.Next("t", nil); !found || len(s.WaitingTables()) > 0 {
		t.Errorf("a sequence gets %v, and the waiting tables are %q", err, s.WaitingTables())
	}
}

// TestTail_FloodOfBans ensures that other clients are answered within the budget of the event loop, however many bans the tail has.
func TestTail_FloodOfBans(t *testing.T) {
	for _, empty := range []*table.Table{hashTable(), newTable(dict.TypeCIDR, nil)} {
		versions := []*table.Table{empty}
		for i := range 2000 {
			versions = append(versions, withNetwork(versions[i], fmt.Sprintf("10.0.%d.%d", i/256, i%256), "REJECT"))
		}
		s := withChanges(versions...)
		if got := answerOf(s, "10.0.3.7", 0); got != "RETRY" {
			t.Errorf("%s: a banned client gets %s", empty.Type, got)
		}
		if _, found, err := s.LookupWithin("t", []byte("192.0.2.7"), 0, pattern.InlineBudget); found || err != nil {
			t.Errorf("%s: another client gets %t, %v", empty.Type, found, err)
		}
	}
}

// A unixClock always shows the same second.
type unixClock int64

func (c unixClock) Now() time.Time { return time.Unix(int64(c), 0) }

// TestTail_RenewedBan ensures that a lookup waits only while a ban is overdue without the tail, but not with it.
func TestTail_RenewedBan(t *testing.T) {
	bannedUntil := func(end int64) *table.Table {
		return withItem(hashTable(), "192.0.2.7", dict.Item{}.PutTemporary([]byte("REJECT"), time.Unix(end, 0)))
	}
	s := withChanges(bannedUntil(100), bannedUntil(200))
	for now, want := range map[unixClock]error{50: nil, 150: errUncommittedTail, 250: nil} {
		_, found, err := s.LookupQuery("t", dict.Query{Key: []byte("192.0.2.7"), Budget: math.MaxInt, Clock: now})
		if !errors.Is(err, want) || found != (now < 100) {
			t.Errorf("at the time %d: got %t, %v", now, found, err)
		}
	}
}

// TestTail_NotApplicable ensures that all lookups wait for a tail whose effect is unknown.
func TestTail_NotApplicable(t *testing.T) {
	s := WithTail(New(3, 2, map[string]*table.Table{"t": hashTable("k", "1")}), UnreadableTail(5, 2))
	if got := answerOf(s, "k", 0); got != "RETRY" || !slices.Equal(s.WaitingTables(), []string{"t"}) {
		t.Errorf("the answer is %s, and the waiting tables are %q", got, s.WaitingTables())
	}
}

// TestTail_Budget ensures that a lookup with a budget does not compile the rules of the tail, and does not answer without them.
func TestTail_Budget(t *testing.T) {
	s := withChanges(ruleTable(dict.TypePCRE, "/a/ 1", "/b/ 2"), ruleTable(dict.TypePCRE, "/a/ 1", "/c/ 3"))
	if got := answerOf(s.BeforeTail(), "c", 0); got != "NOKEY" {
		t.Errorf("before the tail, the answer is %s", got)
	}
	if _, _, err := s.LookupWithin("t", []byte("c"), 0, pattern.InlineBudget); !errors.Is(err, pattern.ErrOverBudget) {
		t.Errorf("with a budget: %v", err)
	}
}

// TestInheritTail ensures that a lookup waits until the last entry that changes a table, or a later term, is applied.
func TestInheritTail(t *testing.T) {
	previous := withChanges(hashTable(), hashTable(), hashTable("k", "1"), hashTable("k", "1"))
	for _, test := range []struct {
		index uint64
		term  uint64
		want  string
	}{
		{index: 4, term: 2, want: "RETRY"},
		{index: 5, term: 2, want: "NOKEY"},
		{index: 4, term: 3, want: "NOKEY"},
	} {
		s := InheritTail(New(test.index, test.term, previous.tables), previous)
		if got := answerOf(s, "k", 0); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
