package table

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"postraft/dict"
	"postraft/dict/pattern"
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
	return t.MatchWithin(key, flags, math.MaxInt)
}

// MatchWithin is Match for a caller that must not be delayed. It returns pattern.ErrOverBudget if the lookup needs more than
// budget steps, or if the rules are not compiled yet. The caller then repeats the lookup with Match. The budget math.MaxInt means no
// limit, so that lookup also compiles the rules.
func (t *Table) MatchWithin(key []byte, flags dict.Flags, budget int) (pattern.Match, error) {
	return t.MatchQuery(dict.Query{Key: key, Flags: flags, Budget: budget})
}

// MatchQuery is MatchWithin for a query, which may have a clock to ignore overdue bans.
func (t *Table) MatchQuery(query dict.Query) (pattern.Match, error) {
	if t.compiled == nil {
		value, found := t.lookupKey(query)
		return pattern.Match{Found: found, Value: value}, nil
	}
	rule, found := t.findNetwork(query)
	if found {
		return pattern.Match{Found: true, Value: rule.value, Rule: rule.line()}, nil
	}
	return t.matchText(query)
}

// Lookup is like MatchQuery, but saves the memory for the text of the rule that has matched.
func (t *Table) Lookup(query dict.Query) (value []byte, found bool, err error) {
	if t.compiled == nil {
		value, found = t.lookupKey(query)
		return value, found, nil
	}
	rule, found := t.findNetwork(query)
	if found {
		return rule.value, true, nil
	}
	match, err := t.matchText(query)
	return match.Value, match.Found, err
}

// lookupKey looks up a key in a hash table.
func (t *Table) lookupKey(query dict.Query) (value []byte, found bool) {
	value, found = t.Get(query.Key)
	if !found || query.Clock == nil || t.TemporaryLen() == 0 {
		return value, found
	}
	value = t.itemViewWith(query.Key, value).WithoutOverdueBan(query.Key, query.Clock).Value()
	return value, value != nil
}

// matchText looks up a key in the text of a pattern table, and records a rule that exceeds the work limit.
func (t *Table) matchText(query dict.Query) (pattern.Match, error) {
	if query.Budget < math.MaxInt && !t.compiled.ready.Load() {
		return pattern.Match{}, pattern.ErrOverBudget
	}
	rules, err := t.Rules()
	if err != nil {
		return pattern.Match{}, err
	}
	m, err := rules.MatchWithin(query.Key, query.Flags, query.Budget)
	if limit, ok := errors.AsType[*pattern.LimitError](err); ok {
		t.compiled.limited.record(limit.Line)
	}
	if m.Found {
		m.Line += t.networkRules() // The single networks come first in the Listing.
	}
	return m, err
}
