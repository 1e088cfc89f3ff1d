// Package check finds the faults in lookup tables that make mail bounce, wait or escape a rule.
//
// [Site.Review] reports the problems that a change would introduce, and [Site.Audit] all that exist. Both work on
// immutable versions of the tables, and know nothing about clusters.
//
// # Method
//
// The role of a table follows from the parameters that name it (role.go). Keys and values are checked against that role
// one by one (key.go, value.go). An alias also depends on other entries, so package route traces it before and after the
// change, and only a fault that is new counts (alias.go). Two devices keep that fast in large tables:
//
//   - A screen proves with a few lookups that an ordinary alias is sound. Only the others are traced (screen.go).
//   - Besides the changed aliases, only those are examined that name an address which may have become undeliverable. They
//     are found by scanning the values, one level of nesting at a time (dependents.go, wanted.go).
//
// # Certainty
//
// A false alarm is worse than a miss, because it teaches people to ignore the reports. A problem is claimed only where
// this host is authoritative, and only if every table that the answer depends on could be read.
package check

import (
	"context"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// Limits of a Report. The search ends when it has found that many problems.
const (
	maxChangeProblems = 1000
	maxAuditProblems  = 10_000

	// maxAffected is the number of addresses in Report.Affected.
	maxAffected = 5
)

// Tables returns a raft table by name, or nil if it does not exist.
type Tables func(name string) *fsm.Table

// A Site consists of the Postfix instances of a host, as one caller sees them. It is not safe for concurrent use.
type Site struct {
	instances []*instance
	uses      map[string][]use // of all instances, by raft table
	sees      func(table, key string) bool
}

// NewSite returns a Site. sees reports whether the caller may see an entry of a raft table; nil means that it may see
// all of them, and the configuration too.
func NewSite(instances []Instance, sees func(table, key string) bool) *Site {
	site := &Site{
		uses: map[string][]use{},
		sees: sees,
	}
	for _, described := range instances {
		inst := newInstance(described)
		site.instances = append(site.instances, inst)
		for table, uses := range inst.uses {
			site.uses[table] = append(site.uses[table], uses...)
		}
	}
	return site
}

// Checks reports whether the entries of a table have a role in which they can be checked.
func (s *Site) Checks(table string) bool {
	return slices.ContainsFunc(s.uses[table], func(u use) bool { return u.role != roleOther })
}

// A Report is the result of a review or an audit.
type Report struct {
	Problems api.Problems

	// Hidden counts further problems, in entries that the caller may not see.
	Hidden int

	// Unchecked counts the entries that were left out, because the context ended or the report was full.
	Unchecked int

	// Undecided counts the aliases that depend on a table which could not be read. Why gives the first reason, unless the
	// caller is restricted.
	Undecided int
	Why       string

	// Affected lists a few addresses whose mail the change concerns, those with problems first.
	Affected []string
}

// A Change is a change of one or more tables.
type Change struct {
	Before Tables
	After  Tables

	// Dropped has the tables that the change removes. After, which may be expensive, is not called for a table without a role.
	Dropped map[string]bool

	// Entries yields the entries that differ, for each table whose change is to be checked.
	Entries map[string]iter.Seq[fsm.Change]
}

// Review returns the problems that a change introduces. When ctx ends, it counts the remaining entries as unchecked.
func (s *Site) Review(ctx context.Context, change Change) Report {
	found := newFindings(s, maxChangeProblems)
	for _, inst := range s.instances {
		c := newChecker(ctx, inst, found, change.Before, change.After)
		c.review(change)
	}
	return found.finish()
}

// Audit returns all problems of the named tables, or of the whole site if there are no names. When ctx ends, it counts the
// remaining entries as unchecked.
func (s *Site) Audit(ctx context.Context, tables Tables, names []string) Report {
	found := newFindings(s, maxAuditProblems)
	isWanted := func(table string) bool {
		return len(names) == 0 || slices.Contains(names, table)
	}
	for _, inst := range s.instances {
		c := newChecker(ctx, inst, found, nil, tables)
		if s.sees == nil {
			c.auditConfiguration(isWanted)
		}
		for _, table := range inst.tableNames() {
			if isWanted(table) {
				c.auditTable(table)
			}
		}
	}
	return found.finish()
}

// canSee reports whether the caller may see an entry.
func (s *Site) canSee(table, key string) bool {
	return table != dict.TokenTable && (s.sees == nil || s.sees(table, key))
}

// A problemID identifies problems that would tell the reader the same thing.
type problemID struct {
	kind    api.ProblemKind
	table   string
	key     string
	line    int
	message string // only for a problem that is not about an entry
}

// findings collects the problems of all instances.
type findings struct {
	site   *Site
	limit  int
	report Report
	seen   map[problemID]bool

	troubled []string // addresses with a problem
	changed  []string // other addresses that the change concerns
}

func newFindings(site *Site, limit int) *findings {
	return &findings{
		site:  site,
		limit: limit,
		seen:  map[problemID]bool{},
	}
}

// add records a problem, unless it is known already.
func (f *findings) add(problem api.Problem) {
	id := problemID{
		kind:  problem.Kind,
		table: problem.Table,
		key:   problem.Key,
		line:  problem.Line,
	}
	if problem.Key == "" {
		id.message = problem.Message
	}
	if f.seen[id] {
		return
	}
	f.seen[id] = true

	if f.site.canSee(problem.Table, problem.Key) {
		f.report.Problems = append(f.report.Problems, problem)
	} else {
		f.report.Hidden++
	}
}

// isFull reports whether the search should end.
func (f *findings) isFull() bool {
	return len(f.seen) >= f.limit
}

// noteAddress appends the address for an entry to a list of affected addresses, if that has room and the caller may see it.
func (f *findings) noteAddress(list *[]string, e entry, address string) {
	if len(*list) < maxAffected && f.site.canSee(e.table, e.key) && !slices.Contains(*list, address) {
		*list = append(*list, address)
	}
}

func (f *findings) finish() Report {
	// The changed addresses explain the others, so one of them is always shown.
	troubled := f.troubled[:min(len(f.troubled), maxAffected-1)]
	for _, address := range slices.Concat(troubled, f.changed) {
		if len(f.report.Affected) < maxAffected && !slices.Contains(f.report.Affected, address) {
			f.report.Affected = append(f.report.Affected, address)
		}
	}
	return f.report
}
