package fsm

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// compiled holds the rules of one version of a pattern table. The first lookup compiles them, not the goroutine that
// applies log entries. Different versions of the program may differ in what they can compile and how long it takes, and
// this must not influence the replicated state.
type compiled struct {
	once  sync.Once
	ready atomic.Bool // rules and err are set
	rules *pattern.Rules
	err   error

	limited limitedRules
}

// newTable returns a table without the order of its entries, see continueOrder.
func newTable(entries *packed.Table, typ string, version uint64, settings dict.Settings) *Table {
	table := &Table{Table: entries, Type: typ, Version: version, Settings: settings}
	if dict.IsPattern(typ) {
		table.compiled = &compiled{}
	}
	return table
}

// withVersion returns the content of t under another version, without its compiled rules and the order of its entries.
func (t *Table) withVersion(version uint64) *Table {
	next := newTable(t.Table, t.Type, version, t.Settings)
	next.meta = t.meta
	return next
}

// DraftTable returns a version of a table that no state holds, such as the result of a change that is not committed yet.
func DraftTable(entries *packed.Table, typ string, settings dict.Settings) *Table {
	return newTable(entries, typ, 0, settings)
}

// DraftMerge returns the table after an import that adds the entries of over to the permanent ones of t.
func (t *Table) DraftMerge(over *packed.Table) *Table {
	return t.Reimported(diff.Merge(t.Permanent(), over))
}

// WithText returns a pattern table with other lines. It keeps its single networks.
func (t *Table) WithText(lines *packed.Table) *Table {
	next := newTable(lines, t.Type, t.Version, t.Settings)
	next.meta = t.meta
	return next
}

// Rules returns the rules of a pattern table. The first call for a version compiles them. Texts are compiled before
// they are imported, so an error means that another version of the program has accepted the text.
func (t *Table) Rules() (*pattern.Rules, error) {
	c := t.compiled
	c.once.Do(func() {
		c.rules, _, c.err = pattern.CompileLenient(t.Type, pattern.Text(t.All()))
		if c.err != nil {
			c.err = fmt.Errorf("rules of the %s table do not compile: %v: %w", t.Type, c.err, dict.ErrRetry)
		}
		c.ready.Store(true)
	})
	return c.rules, c.err
}

// Match looks up a key. For a table of fixed keys the Line of the Match is 0.
func (t *Table) Match(key []byte, flags dict.Flags) (pattern.Match, error) {
	if t.compiled == nil {
		value, found := t.Get(key)
		return pattern.Match{Found: found, Value: value}, nil
	}
	return t.matchRules(key, flags, math.MaxInt)
}

// MatchWithin is Match for a caller that must not be delayed. It returns pattern.ErrOverBudget if the lookup needs more than
// budget steps, or if the rules are not compiled yet. The caller then repeats the lookup with Match.
func (t *Table) MatchWithin(key []byte, flags dict.Flags, budget int) (pattern.Match, error) {
	if t.compiled == nil {
		return t.Match(key, flags)
	}
	if !t.compiled.ready.Load() {
		return pattern.Match{}, pattern.ErrOverBudget
	}
	return t.matchRules(key, flags, budget)
}

// matchRules looks up a key in a pattern table, and records a rule that exceeds the work limit.
func (t *Table) matchRules(key []byte, flags dict.Flags, budget int) (pattern.Match, error) {
	networks := t.networkRules()
	if networks > 0 {
		if m := t.matchNetwork(key); m.Found {
			return m, nil
		}
	}
	rules, err := t.Rules()
	if err != nil {
		return pattern.Match{}, err
	}
	m, err := rules.MatchWithin(key, flags, budget)
	if limit, ok := errors.AsType[*pattern.LimitError](err); ok {
		t.compiled.limited.record(limit.Line)
	}
	if m.Found {
		m.Line += networks // as in the Listing
	}
	return m, err
}

// LookupWithin is LookupFlags with the budget of Table.MatchWithin.
func (s *State) LookupWithin(table string, key []byte, flags dict.Flags, budget int) (value []byte, found bool, err error) {
	t, err := s.tableForLookup(table, key)
	if err != nil {
		return nil, false, err
	}
	m, err := t.MatchWithin(key, flags, budget)
	return m.Value, m.Found, err
}
