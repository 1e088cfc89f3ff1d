package check

// A change must be refused for the problems that an audit would newly report after it. Site.Review follows only the changed entries, so it
// can miss a distant effect. This file takes the definition literally instead:
//
//  1. Review the change. That also finds the harm which leaves no trace in the tables, such as the removal of a domain that had mail.
//  2. Audit the site after the change and before it, together with the local tables of its relays.
//  3. Add the problems that only the later audit has, and let them replace those that the review has blamed on another entry.
//
// An audit takes time in proportion to the site. So it is skipped for a routine change (routine.go), and beyond maxComparedEntries.

import (
	"context"
	"fmt"
	"time"

	"postraft/fsm"
	"postraft/ops/api"
)

// maxComparedEntries is the size up to which an audit takes a fraction of a second.
const maxComparedEntries = 20_000

// ReviewFully is like Review, but also reports what only an audit of the whole site would newly find after the change.
func (s *Site) ReviewFully(ctx context.Context, change Change) Report {
	found := s.review(ctx, change)
	switch {
	case len(change.Dropped) > 0 || found.isFull():
		// The audit would only add the consequences of what has been found.
	case !found.needsAudit() || s.countEntries(change.After) > maxComparedEntries:
		s.addLocalExposure(ctx, change, found)
	default:
		s.addNewlyAudited(ctx, change, found)
	}
	found.group()
	return found.finish()
}

// needsAudit reports whether the findings of a review may differ from those of an audit.
func (f *findings) needsAudit() bool {
	return f.isUnusual || len(f.report.Problems.Faults()) > 0
}

func (s *Site) countEntries(tables Tables) int {
	count := 0
	for name := range s.uses {
		if s.Checks(name) && tables(name) != nil {
			count += tables(name).Len()
		}
	}
	return count
}

// addNewlyAudited audits the site after and before a change (step 2), and adds the difference to found.
func (s *Site) addNewlyAudited(ctx context.Context, change Change, found *findings) {
	// An audit asks SQL and LDAP tables about every alias. If those are slow, time must remain to commit the change.
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		limited, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
		ctx = limited
	}
	whole := s.withFiles(s.loadLocalTables(func(_ *instance, u use) bool { return u.isChecked() }))
	audit := func(tables Tables) *findings {
		audited := newFindings(whole, maxAuditProblems)
		whole.auditInstances(ctx, audited, tables, func(string) bool { return true })
		return audited
	}

	after := audit(change.After)
	if len(after.report.Problems.Faults()) == 0 && ctx.Err() == nil {
		return
	}
	before := audit(change.baseline)
	if ctx.Err() != nil || before.isFull() {
		why := "the site is too slow or has too many problems; only the changed entries were followed"
		found.add(NotChecked("", why, `run "postraft check"`))
		return
	}
	s.mergeAudits(found, before, after)
}

// mergeAudits adds to found the problems that only the later of two audits has (step 3).
func (s *Site) mergeAudits(found, before, after *findings) {
	existing := before.identities()
	newKinds := map[api.ProblemKind]bool{}
	for i, problem := range after.report.Problems {
		// Closing a relay for all but a few senders is an improvement, which must not be refused.
		isImprovement := problem.Kind == api.OpenRelay && after.openToAll < before.openToAll
		if problem.Kind != api.Unchecked && !existing[after.identity(i)] && !isImprovement {
			found.adopt(problem, after.causes[i])
			newKinds[problem.Kind] = true
		}
	}
	if s.sees != nil {
		return // The audit may blame an entry that this caller cannot see, so the review's findings stay.
	}

	// The review and the audit can blame different entries for one problem. Only the audit's version is kept.
	found.removeIf(func(problem api.Problem) bool {
		_, isAudited := after.positions[idOf(problem)]
		return newKinds[problem.Kind] && !isAudited
	})
}

// baseline returns a table as it is without the part of the change that is to be checked.
func (c Change) baseline(name string) *fsm.Table {
	if _, isChecked := c.Entries[name]; isChecked {
		return c.Before(name)
	}
	return c.After(name)
}

// identity returns what stays the same about the problem at a position while the entries around it change. Line numbers do not, and
// neither does an address that merely serves as an example.
func (f *findings) identity(position int) string {
	problem := f.report.Problems[position]
	switch {
	case problem.Kind == api.DomainNotHosted:
		_, domain := splitAddress(problem.Key)
		return fmt.Sprintln(problem.Kind, domain)
	case problem.Key == "":
		return fmt.Sprintln(problem.Kind, problem.Table, f.causes[position])
	default:
		return fmt.Sprintln(problem.Kind, problem.Table, problem.Key)
	}
}

func (f *findings) identities() map[string]bool {
	all := map[string]bool{}
	for position := range f.report.Problems {
		all[f.identity(position)] = true
	}
	return all
}
