// Package state holds all tables as of one log entry, and answers lookups from them. A State is immutable, so lookups take no lock.
//
// State is public as an alias in package fsm. What only the state machine may do is therefore a function, or a method of Editor.
package state

import (
	"iter"
	"maps"
	"math"
	"slices"

	"postraft/dict"
	"postraft/fsm/internal/table"
)

// A State holds all tables as they were after one log entry. It is immutable, so a reader may keep it for any time.
type State struct {
	Index  uint64 // of the last entry applied
	Term   uint64 // of that entry
	tables map[string]*table.Table
	size   int64  // see Size
	tail   *Tail  // nil if all entries of the log that change a table are known to be committed
	alarm  *Alarm // nil unless a state machine has published the State
}

// New returns a State without an uncommitted tail. tables must not be nil, and the caller must not change it afterwards.
func New(index, term uint64, tables map[string]*table.Table) *State {
	s := &State{Index: index, Term: term, tables: tables}
	for _, t := range tables {
		s.size += t.Size()
	}
	return s
}

// Size estimates how many bytes of memory the tables take, with their compiled rules.
func (s *State) Size() int64 { return s.size }

// Table returns a table by name.
func (s *State) Table(name string) (*table.Table, bool) {
	t, ok := s.tables[name]
	return t, ok
}

// Tables describes all tables, sorted by name.
func (s *State) Tables() []table.Info {
	infos := make([]table.Info, 0, len(s.tables))
	for name, t := range Sorted(s) {
		infos = append(infos, table.Describe(name, t))
	}
	return infos
}

// TableInfo describes one table, and reports whether it exists.
func (s *State) TableInfo(name string) (table.Info, bool) {
	t, exists := s.Table(name)
	if !exists {
		return table.Info{}, false
	}
	return table.Describe(name, t), true
}

// Lookup returns the value of key in a table. The error is dict.ErrNoTable if the table does not exist. It is a
// dict.ErrRetry if a prefix of the uncommitted tail would change the answer. In a table of fixed keys Lookup allocates no memory
// unless it fails.
func (s *State) Lookup(name string, key []byte) (value []byte, found bool, err error) {
	return s.LookupFlags(name, key, 0)
}

// LookupFlags is Lookup with the flags of a proxymap request. Only dict.NoRegSub has an effect, and only on pattern
// tables.
func (s *State) LookupFlags(name string, key []byte, flags dict.Flags) (value []byte, found bool, err error) {
	return s.LookupWithin(name, key, flags, math.MaxInt)
}

// LookupWithin is LookupFlags with the budget of Table.MatchWithin, where math.MaxInt means no limit.
func (s *State) LookupWithin(name string, key []byte, flags dict.Flags, budget int) (value []byte, found bool, err error) {
	return s.LookupQuery(name, dict.Query{Key: key, Flags: flags, Budget: budget})
}

// LookupQuery is LookupWithin for a query, which may have a clock to ignore overdue bans.
func (s *State) LookupQuery(name string, query dict.Query) (value []byte, found bool, err error) {
	if s.isChangedByTail(name) {
		return s.lookupInAllPrefixes(name, query)
	}
	t, ok := s.tables[name]
	if !ok {
		return nil, false, dict.ErrNoTable
	}
	return t.Lookup(query)
}

// Next returns the entry with the smallest key greater than after, or the first entry if after is nil. It fails as
// Lookup does, and also if the uncommitted tail changes any other entry of the table.
func (s *State) Next(name string, after []byte) (key, value []byte, found bool, err error) {
	if s.isChangedByTail(name) {
		return nil, nil, false, errUncommittedTail
	}
	t, ok := s.tables[name]
	if !ok {
		return nil, nil, false, dict.ErrNoTable
	}
	key, value, found = t.Next(after)
	return key, value, found, nil
}

// Entries yields the keys and values of a table in the order of the keys, and nothing if there is no such table. It ignores an
// uncommitted tail.
func (s *State) Entries(name string) iter.Seq2[[]byte, []byte] {
	if t, exists := s.tables[name]; exists {
		return t.All()
	}
	return func(func(key, value []byte) bool) {}
}

// Each yields all tables and their names, in no particular order.
func (s *State) Each() iter.Seq2[string, *table.Table] { return maps.All(s.tables) }

// Sorted yields all tables of s and their names, sorted by name.
func Sorted(s *State) iter.Seq2[string, *table.Table] {
	return func(yield func(string, *table.Table) bool) {
		for _, name := range slices.Sorted(maps.Keys(s.tables)) {
			if !yield(name, s.tables[name]) {
				return
			}
		}
	}
}

// LimitedRules returns the rules of the current tables that have exceeded the work limit, sorted by table and line.
func (s *State) LimitedRules() []table.LimitedRule {
	var rules []table.LimitedRule
	for name, t := range Sorted(s) {
		rules = append(rules, table.LimitedRules(name, t)...)
	}
	return rules
}
