// Package check finds the faults in lookup tables that make mail bounce, wait or escape a rule.
//
// [Site.Review] reports the problems that a change would introduce, and [Site.Audit] all that exist. Both work on
// immutable versions of the tables, and know nothing about clusters. [Site.ReviewFully] makes the two agree (compare.go).
//
// # Method
//
// The role of a table follows from the parameters that name it (package catalog). The judge is a trace of package route: mail for an existing
// address is traced before and after the change, and what got worse without being asked for is a problem.
//
//   - An alias is traced if it has changed, or names an address that has (alias.go). In a large table, a screen first proves with a few
//     lookups that an ordinary alias is sound (screen.go), and a scan of the values finds the others (dependents.go, wanted.go).
//   - An entry for a whole domain, or for all, has the existing addresses of that domain traced (effect.go, addresses.go). An audit treats
//     such an entry as if it had just been added (standing.go).
//   - Each SMTP service is asked whether it relays for strangers, and whether mail flows in and out (question.go).
//
// Only what no trace can show has a rule: the syntax of a value in its role (value.go, nexthop.go), and keys or rules that never match
// (key.go, hosted.go, rules.go). The same goes for settings without effect, and for stale databases (maincf.go).
//
// # Certainty
//
// A false alarm is worse than a miss, because it teaches people to ignore the reports. A problem is claimed only where
// this host is authoritative, and only if every table that the answer depends on could be read. What
// remains undecided is reported too, with the kind api.Unchecked.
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

// with returns the tables with some of them replaced.
func (tables Tables) with(replaced map[string]*fsm.Table) Tables {
	return func(name string) *fsm.Table {
		if table, isReplaced := replaced[name]; isReplaced {
			return table
		}
		return tables(name)
	}
}

// A Site consists of Postfix instances, as one caller sees them. It is not safe for concurrent use.
type Site struct {
	instances []*instance
	uses      map[string][]use // of all instances, by raft table
	sees      func(table, key string) bool
	sources   map[string]*file // of the raft tables, if they have been loaded from files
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
	return slices.ContainsFunc(s.uses[table], use.isChecked)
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

	// Sampled counts the addresses that were not traced, because others of their domain stood for them.
	Sampled int

	// Affected lists a few addresses whose mail the change concerns, those with problems first.
	Affected []string

	// Only an audit has these; see api.Review.
	Remarks api.Problems
	Checked api.Coverage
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
	found := s.review(ctx, change)
	found.group()
	return found.finish()
}

func (s *Site) review(ctx context.Context, change Change) *findings {
	found := newFindings(s, maxChangeProblems)
	for _, inst := range s.instances {
		c := newChecker(ctx, inst, found, change.Before, change.After)
		c.review(change)
	}
	return found
}

// Audit returns all problems of the named raft tables. Without names it covers the whole site, with the configurations and the
// files of the instances. When ctx ends, it counts the remaining entries as unchecked.
func (s *Site) Audit(ctx context.Context, tables Tables, names []string) Report {
	return s.audit(ctx, tables, func(table string) bool { return len(names) == 0 || slices.Contains(names, table) })
}

// AuditRaftTables is Audit for all that AuditFiles leaves out.
func (s *Site) AuditRaftTables(ctx context.Context, tables Tables) Report {
	return s.audit(ctx, tables, func(table string) bool { return !belongsToHost(table) })
}

// AuditFiles is Audit for the configurations and the tables outside postraft.
func (s *Site) AuditFiles(ctx context.Context, tables Tables) Report {
	return s.audit(ctx, tables, belongsToHost)
}

// belongsToHost reports whether a name stands for the configuration or a table outside postraft.
func belongsToHost(table string) bool {
	return table == "" || isFileTable(table)
}

// audit checks the wanted tables. The empty name stands for the configuration and the tables outside postraft.
func (s *Site) audit(ctx context.Context, tables Tables, isWanted func(table string) bool) Report {
	files := newFiles()
	withFiles := s
	if s.sees == nil && isWanted("") {
		withFiles = s.loadFiles(files)
	}

	found := newFindings(withFiles, maxAuditProblems)
	if s.sees == nil {
		for _, inst := range s.instances {
			c := newChecker(ctx, inst, found, nil, tables)
			c.auditConfiguration(isWanted)
			if isWanted("") && inst.ReadSource != nil {
				c.auditDatabases()
			}
		}
	}
	for _, skipped := range files.skipped {
		found.add(skipped)
	}
	withFiles.auditInstances(ctx, found, tables, isWanted)
	found.report.Checked = found.coverage()
	found.report.Problems = oncePerLine(found.report.Problems)
	return found.finish()
}

// auditInstances checks the services and the wanted tables of each instance.
func (s *Site) auditInstances(ctx context.Context, found *findings, tables Tables, isWanted func(table string) bool) {
	for _, inst := range s.instances {
		c := newChecker(ctx, inst, found, nil, inst.addFilesTo(tables))
		c.audit(isWanted)
	}
}

// canSee reports whether the caller may see an entry.
func (s *Site) canSee(table, key string) bool {
	return !dict.IsReserved(table) && (s.sees == nil || s.sees(table, key))
}
