package route

import (
	"errors"
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/route/conf"
)

// errEmptyValue is the temporary error that Postfix reports when a lookup finds an empty value (maps_find).
var errEmptyValue = fmt.Errorf("the value is empty: %w", dict.ErrRetry)

// errUnreadable ends a search that has become a condition; see search.conditionName.
var errUnreadable = errors.New("table cannot be read")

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

	// conditionName is set if the tables do not decide where the message goes. If one is unreadable, the search then counts as
	// a miss, and becomes a condition with this name.
	conditionName string

	// A match is explained by fmt.Sprintf(matchFormat, subject, value). The format must use the explicit argument
	// indexes %[1] and %[2], so that it can omit either one.
	matchFormat string
	subject     string // the address or name from which the keys were derived
}

// A match is the result of a search. The zero value means that no key was found.
type match struct {
	found      bool
	key        string
	value      string
	extension  string // the address extension that the matching key lacks; see lookupKey
	home       string // see Answer.Home
	unreadable bool   // a table could not be read; see search.conditionName
	hidden     bool   // the caller may not see the entry, so value must not appear in the Result
}

// A searcher runs searches and records them as steps. It models maps_find in maps.c.
//
// Keys and values reach the Result only through recordMatch, recordMisses and recordFailure, each of which consults privacy.
type searcher struct {
	recorder *recorder
	privacy  *privacy
	tables   *tableReader

	service       *conf.Service // the daemon that searches
	exists        conf.ExistsFunc
	tableProblems map[conf.TableUse]*conf.Problem // caches the results of tableProblem
	ignoreFaults  bool                            // see Tracer.TraceTables

	mayHaveMissedDomain func(recipient string) bool // see Tracer
}

// find tries each key in every table before it moves on to the next key, and returns the first match. Its error either
// wraps dict.ErrRetry, for a lookup that fails in Postfix too, or is errAborted.
func (s *searcher) find(req search) (match, error) {
	direct := s.service.OpensDirectly(req.parameter)
	var misses []Query
	for _, key := range req.keys {
		for _, table := range req.tables {
			query := Query{
				Table:    table,
				Key:      key.text,
				Partial:  !key.full,
				NoRegSub: req.noRegSub || direct,
				Direct:   direct,
			}
			answer, err := s.lookup(req, query)
			switch {
			case errors.Is(err, errUnreadable):
				return match{unreadable: true}, nil
			case err != nil:
				return match{}, err
			case answer.Found:
				s.recordMatch(req, query, answer)
				return match{
					found:     true,
					key:       query.Key,
					value:     answer.Value,
					extension: key.extension,
					home:      answer.Home,
					hidden:    s.privacy.hides(query),
				}, nil
			case !answer.Skipped && s.recordsMisses(req):
				misses = append(misses, query)
			}
		}
	}
	s.recordMisses(req, misses)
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
	if err := s.requireUsableTable(req.parameter, query.Table); err != nil {
		return Answer{}, err
	}
	answer, err := s.tables.lookup(query)
	if err != nil {
		return Answer{}, s.recordFailure(req, query, err)
	}
	if answer.Found && answer.Value == "" && req.kind != listSearch {
		return Answer{}, s.recordFailure(req, query, errEmptyValue)
	}
	return answer, nil
}

// requireUsableTables returns an error if a table in a parameter fails for every key. It stands in for a search whose keys are
// not known.
func (s *searcher) requireUsableTables(parameter string) error {
	for _, pattern := range maincf.ParseMatchList(s.service.Value(parameter)) {
		if !pattern.IsTable() {
			continue
		}
		if err := s.requireUsableTable(parameter, pattern.Text); err != nil {
			return err
		}
	}
	return nil
}

// requireUsableTable records that every lookup in a table fails, and returns dict.ErrRetry. It returns nil for a table that works.
func (s *searcher) requireUsableTable(parameter, table string) error {
	if s.ignoreFaults {
		return nil
	}
	problem := s.tableProblem(conf.TableUse{
		Parameter: parameter,
		Table:     table,
	})
	if problem == nil {
		return nil
	}
	s.recorder.explainCause(Cause(problem.Kind), parameter, "%s.", s.privacy.describe(*problem))
	return dict.ErrRetry
}

// tableProblem returns the configuration problem that makes every lookup in a table fail, or nil.
func (s *searcher) tableProblem(use conf.TableUse) *conf.Problem {
	use.Table = s.service.Unwrap(use.Table)
	problem, ok := s.tableProblems[use]
	if ok {
		return problem
	}

	members := dict.CompoundMembers(use.Table)
	if members == nil {
		problem = s.service.CheckTable(use, s.exists)
	}
	for _, member := range members {
		problem = s.tableProblem(conf.TableUse{
			Parameter: use.Parameter,
			Table:     member,
		})
		// Only the first member of a pipemap sees every key.
		if problem != nil || strings.HasPrefix(use.Table, "pipemap:") {
			break
		}
	}
	s.tableProblems[use] = problem
	return problem
}

// recordFailure records a failed lookup, and returns the error for the caller of find. If the lookup would not fail in
// Postfix, it aborts the trace or, if the search has a conditionName, returns errUnreadable.
func (s *searcher) recordFailure(req search, query Query, err error) error {
	if s.recorder.aborted() {
		return errAborted
	}
	if s.privacy.hides(query) {
		s.recorder.abortHidden(req.parameter, "A lookup that the token may not see has failed.")
		return errAborted
	}

	step := Step{
		Table: query.Table,
		Key:   query.Key,
	}
	switch {
	case errors.Is(err, dict.ErrRetry):
		why := newFinding(req.parameter, "The lookup of %s in %s fails: %v.", query.Key, query.Table, err)
		why.cause = CauseLookupFailure
		if errors.Is(err, dict.ErrNoTable) {
			why.cause = CauseMissingTable
		}
		s.recorder.record(step, why)
		return err
	case req.conditionName != "":
		s.recorder.skip(condition{
			parameter: req.parameter,
			check:     req.conditionName,
			reason:    fmt.Sprintf("%s cannot be read: %v", query.Table, err),
		})
		s.recorder.markInconclusive()
		return errUnreadable
	default:
		s.recorder.abortAt(step, newFinding(req.parameter, "The lookup of %s in %s cannot be checked: %v.", query.Key, query.Table, err))
		return errAborted
	}
}

// recordMatch records the lookup that found a key, unless the caller may not see it.
func (s *searcher) recordMatch(req search, query Query, answer Answer) {
	if s.privacy.hides(query) {
		return
	}
	step := Step{
		Table: query.Table,
		Key:   query.Key,
		Found: true,
		Entry: answer.Entry,
	}

	// Where Postfix ignores the value, an SQL or LDAP query may return anything, even a password. Such a value is shown
	// only if it comes from a raft table.
	if req.kind == valueSearch || answer.Entry != nil {
		step.Value = answer.Value
	}
	s.recorder.recordRoutine(step, newFinding(req.parameter, req.matchFormat, req.subject, abbreviate(step.Value)))
}

// abbreviate shortens a value that is too long for a sentence, such as the members of a large alias.
func abbreviate(value string) string {
	const maxLength = 200
	if len(value) <= maxLength {
		return value
	}
	if strings.Count(value, "@") > maxNamed {
		return joinSome(dict.RecipientAddresses(value), "and")
	}
	return strings.ToValidUTF8(value[:maxLength], "") + "…"
}

// recordsMisses reports whether the reader of the trace gets to see the misses of a search.
func (s *searcher) recordsMisses(req search) bool {
	return req.kind != listSearch && !s.recorder.brief && !s.recorder.muted
}

// recordMisses records one step for each table, which lists the visible keys that it does not contain.
func (s *searcher) recordMisses(req search, misses []Query) {
	for _, table := range req.tables {
		var keys []string
		for _, miss := range misses {
			if miss.Table == table && !s.privacy.hides(miss) {
				keys = append(keys, miss.Key)
			}
		}
		if len(keys) == 0 {
			continue
		}
		step := Step{
			Table:  table,
			Key:    keys[0],
			Detail: true,
		}
		s.recorder.record(step, newFinding(req.parameter, "%s has nothing for %s.", table, joinAll(keys, "or")))
	}
}

// privacy keeps the entries and addresses that the caller may not see out of the Result.
type privacy struct {
	recorder *recorder
	hidden   func(table, key string) bool // see Tracer.Hidden; may be nil
	foreign  func(address string) bool    // see Tracer.Foreign; may be nil
}

func (p *privacy) isRestricted() bool {
	return p.hidden != nil
}

// describe returns the message of a problem. It may quote any part of the configuration, so a restricted caller gets a
// general one.
func (p *privacy) describe(problem conf.Problem) string {
	if p.isRestricted() {
		return "The configuration of Postfix has a fault that the token may not see"
	}
	return problem.Message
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
	p.recorder.abortHidden("", "The rest of the route depends on an entry that the token may not see.")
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
