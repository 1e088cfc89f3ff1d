package route

import (
	"errors"
	"fmt"

	"postraft/dict"
)

// errEmptyValue is the temporary error that Postfix reports when a lookup finds an empty value (maps_find).
var errEmptyValue = fmt.Errorf("the value is empty: %w", dict.ErrRetry)

// A searchKind says how Postfix uses the result of a search.
type searchKind int

const (
	// valueSearch uses the value that was found, as for virtual_alias_maps.
	valueSearch searchKind = iota

	// existenceSearch only tests whether a key exists, as for relay_recipient_maps.
	existenceSearch

	// listSearch tests whether a key exists in a table that is one element of a list such as mydestination. The value
	// may be empty. A miss is not recorded, because another element may still match.
	listSearch
)

// A search describes the lookup of a sequence of keys in a sequence of tables.
type search struct {
	kind      searchKind
	parameter string // the main.cf parameter that names the tables
	tables    []string
	keys      []lookupKey
	noRegSub  bool // see Query.NoRegSub

	// A match is explained by fmt.Sprintf(matchFormat, subject, value). The format must use the explicit argument
	// indexes %[1] and %[2], so that it can omit either one.
	matchFormat string
	subject     string // the address or name from which the keys were derived
}

// A match is the result of a search. The zero value means that no key was found.
type match struct {
	found     bool
	value     string
	extension string // the address extension that the matching key lacks; see lookupKey
	hidden    bool   // the caller may not see the entry, so value must not appear in the Result
}

// A searcher runs searches and records them as steps. It models maps_find in maps.c.
type searcher struct {
	recorder *recorder
	privacy  *privacy
	tables   *tableReader
}

// find tries each key in every table before it moves on to the next key, and returns the first match. Its error either
// wraps dict.ErrRetry, for a lookup that fails in Postfix too, or is errAborted.
func (s *searcher) find(req search) (match, error) {
	missedKeys := make(map[string][]string) // by table

	for _, key := range req.keys {
		for _, table := range req.tables {
			query := Query{
				Table:    table,
				Key:      key.text,
				Partial:  !key.full,
				NoRegSub: req.noRegSub,
			}
			answer, err := s.lookup(req, query)
			if err != nil {
				return match{}, err
			}

			hidden := s.privacy.hides(query)
			if answer.Found {
				if !hidden {
					s.recordMatch(req, query, answer)
				}
				return match{
					found:     true,
					value:     answer.Value,
					extension: key.extension,
					hidden:    hidden,
				}, nil
			}
			if !hidden && !answer.Skipped {
				missedKeys[table] = append(missedKeys[table], key.text)
			}
		}
	}

	if req.kind != listSearch {
		s.recordMisses(req, missedKeys)
	}
	return match{}, nil
}

// findVisible is like find, for callers that will reveal the value. It aborts the trace if the match is hidden.
func (s *searcher) findVisible(req search) (match, error) {
	m, err := s.find(req)
	if err != nil {
		return match{}, err
	}
	return s.privacy.requireVisible(m)
}

// lookup runs one query of a search, and records it if it fails.
func (s *searcher) lookup(req search, query Query) (Answer, error) {
	answer, err := s.tables.lookup(query)
	if err != nil {
		return Answer{}, s.recordFailure(req, query, err)
	}
	if answer.Found && answer.Value == "" && req.kind != listSearch {
		return Answer{}, s.recordFailure(req, query, errEmptyValue)
	}
	return answer, nil
}

// recordFailure records a failed lookup, and returns the error for the caller of find. It aborts the trace unless the
// lookup is visible and would fail in Postfix too.
func (s *searcher) recordFailure(req search, query Query, err error) error {
	if s.privacy.hides(query) {
		s.recorder.abort(req.parameter, "A lookup that the token may not see has failed.")
		return errAborted
	}

	step := Step{
		Parameter: req.parameter,
		Table:     query.Table,
		Key:       query.Key,
	}
	if !errors.Is(err, dict.ErrRetry) {
		step.Why = fmt.Sprintf("What %s has for %s is not known: %v.", query.Table, query.Key, err)
		s.recorder.abortAt(step)
		return errAborted
	}

	step.Why = fmt.Sprintf("The lookup of %s in %s fails: %v.", query.Key, query.Table, err)
	s.recorder.record(step)
	return err
}

// recordMatch records the lookup that found a key.
func (s *searcher) recordMatch(req search, query Query, answer Answer) {
	step := Step{
		Parameter: req.parameter,
		Table:     query.Table,
		Key:       query.Key,
		Why:       fmt.Sprintf(req.matchFormat, req.subject, answer.Value),
		Found:     true,
		Entry:     answer.Entry,
	}

	// Where Postfix ignores the value, an SQL or LDAP query may return anything, even a password. Such a value is shown
	// only if it comes from a raft table.
	if req.kind == valueSearch || answer.Entry != nil {
		step.Value = answer.Value
	}
	s.recorder.recordRoutine(step)
}

// recordMisses records one step for each table, which lists the keys that it does not contain.
func (s *searcher) recordMisses(req search, missedKeys map[string][]string) {
	for _, table := range req.tables {
		keys := missedKeys[table]
		if len(keys) == 0 {
			continue
		}
		s.recorder.recordRoutine(Step{
			Parameter: req.parameter,
			Table:     table,
			Key:       keys[0],
			Why:       fmt.Sprintf("%s has nothing for %s.", table, joinWithOr(keys)),
		})
	}
}

// privacy keeps the entries and addresses that the caller may not see out of the Result.
type privacy struct {
	recorder *recorder
	hidden   func(table, key string) bool // see Postfix.Hidden; may be nil
	foreign  func(address string) bool    // see Postfix.Foreign; may be nil
}

// hides reports whether the caller may not see the key and the result of a query.
func (p *privacy) hides(query Query) bool {
	return p.hidden != nil && p.hidden(query.Table, query.Key)
}

// requireVisible returns m if the caller may see it. Otherwise it aborts the trace.
func (p *privacy) requireVisible(m match) (match, error) {
	if m.hidden {
		p.abortAtHiddenEntry()
		return match{}, errAborted
	}
	return m, nil
}

// abortAtHiddenEntry aborts a trace whose next steps would reveal a hidden value.
func (p *privacy) abortAtHiddenEntry() {
	p.recorder.abort("", "The rest of the route depends on an entry that the token may not see.")
}

// isForeign reports whether the caller may learn nothing about an address.
func (p *privacy) isForeign(address string) bool {
	return p.foreign != nil && p.foreign(address)
}

// skipForeign records that the lookups for a foreign address were not made.
func (p *privacy) skipForeign(address string) {
	p.recorder.skip(condition{
		check:  "an entry of another domain",
		reason: "the token may not follow " + address,
	})
}
