package offline

// This file audits a site from plain files. The checks are those that an agent runs, but some of their inputs exist only on the relay,
// such as its hostname and its SQL servers. Each such input is recorded as unknown, and ends up as a remark instead of a false alarm.
//
// The files are either the live configuration of this host, or a checkout: a copy on another machine, as in a CI job.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/settings"
	"postraft/ops/relays/mta"
)

// Audit returns all problems of the named raft tables, or without names those of the configuration and of all its tables.
func (s *Site) Audit(ctx context.Context, names []string) (api.Review, error) {
	for _, name := range names {
		if s.raftFiles[name] == nil {
			return api.Review{}, api.Errorf(api.Usage, "the directory of tables has no file for the table %q", name).
				Advise("give it with --tables, or name no table")
		}
	}
	site := s.checkedSite(ctx)
	report := check.Audit(ctx, site, s.raftTable, names)
	if err := context.Cause(ctx); err != nil {
		return api.Review{}, fmt.Errorf("the check did not finish: %w", err)
	}
	notices := settings.SlowTables(site, s.raftTable, names)

	problems, dependsOnHostname := s.withoutHostnameProblems(report.Problems)
	if dependsOnHostname {
		s.files.noteUnknown("the relay's hostname")
	}
	problems = slices.Concat(s.syntaxProblems(names), problems, s.accountForUnreadRaftTables())
	problems = findings.OncePerLine(problems)
	problems = append(problems, s.tablesWithoutRole(site, names)...)
	problems = append(problems, findings.LeftOut(report.Unchecked)...)
	s.noteUnreadable(report.Remarks)

	if len(names) == 0 {
		notices = append(notices, s.unusedTableNotices()...)
	} else {
		report.Checked.NoOpenRelay = false // Only an audit of everything can rule that out.
	}
	return api.Review{
		Problems:  problems,
		Remarks:   append(report.Remarks.Faults(), s.unknownRemarks()...),
		Notices:   notices,
		Unchecked: report.Unchecked,
		Checked:   &report.Checked,
	}, nil
}

// checkedSite returns the site in the form that package check audits.
func (s *Site) checkedSite(ctx context.Context) *model.Site {
	instance := s.instance(ctx)
	if s.IsCheckout() {
		// The user accounts of this machine say nothing about those of the relay.
		instance.Tracer = s.files.assumingAccounts(instance.Tracer)
	}
	site := model.NewSite([]model.Description{instance}, nil)
	site.Offline = s.postfix
	site.Sources = s.raftFiles
	return site
}

// syntaxProblems returns the invalid lines in the files of the named raft tables, or without names in all.
func (s *Site) syntaxProblems(names []string) api.Problems {
	var problems api.Problems
	for _, problem := range s.badLines {
		if len(names) == 0 || slices.Contains(names, problem.Table) {
			problems = append(problems, problem)
		}
	}
	return problems
}

// withoutHostnameProblems removes the problems about domains that are not hosted, if the relay's hostname is unknown. Such a domain may be
// that name, which mydestination includes by default.
func (s *Site) withoutHostnameProblems(problems api.Problems) (kept api.Problems, hasRemoved bool) {
	written, _ := mta.ReadSettings(s.setup.Config.Dir()) // The audit has reported any error.
	isHostnameKnown := !s.IsCheckout() || written.Find("myhostname", "").Name != ""
	if isHostnameKnown || s.setup.Config.Value(model.MyDestination) == "" {
		return problems, false
	}
	kept = slices.DeleteFunc(slices.Clone(problems), func(problem api.Problem) bool { return problem.Kind == api.DomainNotHosted })
	return kept, len(kept) < len(problems)
}

// accountForUnreadRaftTables handles the raft tables of main.cf if no directory of tables was given. A checkout should have one, so each
// table is returned as a problem. A host has none, so there each is only recorded as unknown.
func (s *Site) accountForUnreadRaftTables() api.Problems {
	if s.raftFiles != nil {
		return nil
	}
	var problems api.Problems
	for _, name := range slices.Sorted(maps.Keys(s.setup.FirstParameters())) {
		if s.IsCheckout() {
			problems = append(problems, findings.NotChecked(name, errNoRaftTables.Error(), "give a directory with its file in --tables"))
		} else {
			s.files.noteUnknown(dict.RaftType + ":" + name)
		}
	}
	return problems
}

// tablesWithoutRole returns a problem for each named table that could not be checked, because main.cf does not show what it is for.
func (s *Site) tablesWithoutRole(site *model.Site, names []string) api.Problems {
	var problems api.Problems
	for _, name := range slices.Sorted(maps.Keys(s.raftFiles)) {
		if slices.Contains(names, name) && !site.Checks(name) {
			problems = append(problems, findings.NotChecked(name, "main.cf does not use it in a known role", "name it in main.cf"))
		}
	}
	return problems
}

// unusedTableNotices returns a notice for each file in the directory of tables that main.cf does not use.
func (s *Site) unusedTableNotices() []string {
	uses := s.setup.RaftTableUses()
	var notices []string
	for _, name := range slices.Sorted(maps.Keys(s.raftFiles)) {
		if len(uses[name]) == 0 {
			notices = append(notices, "only the syntax of "+s.raftFiles[name].Path+" was checked, as main.cf does not use it")
		}
	}
	return notices
}

// noteUnreadable records as unknown what the remarks of an audit say could not be read. Those remarks are not passed on, because their
// advice is meant for an agent.
func (s *Site) noteUnreadable(remarks api.Problems) {
	for _, remark := range remarks {
		if remark.Kind != api.Unchecked {
			continue
		}
		if remark.Count > 0 {
			s.files.noteUnknown("the destinations of some entries")
		} else {
			s.files.noteUnknown(remark.Table)
		}
	}
}

func (s *Site) unknownRemarks() api.Problems {
	var remarks api.Problems
	for _, name := range s.files.unknown {
		remarks = append(remarks, findings.NotChecked("", name+" cannot be read here", `run "postraft check" on the relay`))
	}
	return remarks
}
