package state

import (
	"errors"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/internal/table"
)

// withChange returns a State in which an uncommitted tail replaces the table "t". A nil table does not exist.
func withChange(before, after *table.Table) *State {
	untouched := newTable(dict.TypeHash, nil)
	stateWith := func(index uint64, t *table.Table) *State {
		tables := map[string]*table.Table{"untouched": untouched}
		if t != nil {
			tables["t"] = t
		}
		return New(index, 2, tables)
	}
	return WithTail(stateWith(3, before), &Tail{Index: 5, Term: 2, After: stateWith(5, after)})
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

// TestTail_Answers ensures that a lookup waits if, and only if, the tail would change its answer.
func TestTail_Answers(t *testing.T) {
	asciiOnly := hashTable("k", "1")
	asciiOnly.Settings.NoUTF8 = true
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
		"other type":    {before: hashTable(), after: newTable(dict.TypeCIDR, nil), want: map[string]string{"k": "RETRY"}},
		"other folding": {before: hashTable("k", "1"), after: asciiOnly, want: map[string]string{"ä": "RETRY"}},
	} {
		s := withChange(test.before, test.after)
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

// TestTail_SameEntries ensures that nothing waits for a tail that leaves the entries as they were.
func TestTail_SameEntries(t *testing.T) {
	s := withChange(hashTable("k", "1"), hashTable("k", "1"))
	if _, _, found, err := s.Next("t", nil); !found || len(s.WaitingTables()) > 0 {
		t.Errorf("a sequence gets %v, and the waiting tables are %q", err, s.WaitingTables())
	}
}

// TestTail_NotApplicable ensures that all lookups wait for a tail whose effect is unknown.
func TestTail_NotApplicable(t *testing.T) {
	s := WithTail(New(3, 2, map[string]*table.Table{"t": hashTable("k", "1")}), &Tail{Index: 5, Term: 2})
	if got := answerOf(s, "k", 0); got != "RETRY" || !slices.Equal(s.WaitingTables(), []string{"t"}) {
		t.Errorf("the answer is %s, and the waiting tables are %q", got, s.WaitingTables())
	}
}

// TestTail_Budget ensures that a lookup with a budget does not compile the rules of the tail, and does not answer without them.
func TestTail_Budget(t *testing.T) {
	s := withChange(ruleTable(dict.TypePCRE, "/a/ 1", "/b/ 2"), ruleTable(dict.TypePCRE, "/a/ 1", "/c/ 3"))
	if got := answerOf(s.BeforeTail(), "c", 0); got != "NOKEY" {
		t.Errorf("before the tail, the answer is %s", got)
	}
	if _, _, err := s.LookupWithin("t", []byte("c"), 0, pattern.InlineBudget); !errors.Is(err, pattern.ErrOverBudget) {
		t.Errorf("with a budget: %v", err)
	}
}

// TestInheritTail ensures that a lookup waits until the last entry of the tail or a later term is applied.
func TestInheritTail(t *testing.T) {
	previous := withChange(hashTable(), hashTable("k", "1"))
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
