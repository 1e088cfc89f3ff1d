package check

// A change must be refused for the problems that an audit would newly report after it. Review follows only the changed entries, so it
// can miss a distant effect. This file takes the definition literally instead:
//
//  1. Review the change. That also finds the harm which leaves no trace in the tables, such as the removal of a domain that had mail.
//  2. Audit the site after the change and before it, together with the local tables of its relays.
//  3. Add the problems that only the later audit has, and let them replace those that the review has blamed on another entry.
//
// An audit takes time in proportion to the site. So it is skipped for a routine change (routine.go), and beyond maxComparedEntries.

import (
	"context"
	"time"

	"postraft/fsm"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
)

// maxComparedEntries is the size up to which an audit takes a fraction of a second.
const maxComparedEntries = 20_000

// ReviewFully is like Review, but also reports what only an audit of the whole site would newly find after the change.
func ReviewFully(ctx context.Context, site *model.Site, change Change) findings.Report {
	found := reviewInstances(ctx, site, change)
	switch {
	case len(change.Dropped) > 0 || found.IsFull():
		// The audit would only add the consequences of what has been found.
	case !needsAudit(found) || countEntries(site, change.After) > maxComparedEntries:
		addLocalExposure(ctx, site, change, found)
	default:
		addNewlyAudited(ctx, site, change, found)
	}
	found.Group()
	return found.Finish()
}

// needsAudit reports whether the findings of a review may differ from those of an audit.
func needsAudit(found *findings.Collector) bool {
	return found.IsUnusual || len(found.Report.Problems.Faults()) > 0
}

func countEntries(site *model.Site, tables model.Tables) int {
	count := 0
	for name := range site.Uses {
		if site.Checks(name) && tables(name) != nil {
			count += tables(name).Len()
		}
	}
	return count
}

// addNewlyAudited audits the site after and before a change (step 2), and adds the difference to found.
func addNewlyAudited(ctx context.Context, site *model.Site, change Change, found *findings.Collector) {
	// An audit asks SQL and LDAP tables about every alias. If those are slow, time must remain to commit the change.
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		limited, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
		ctx = limited
	}
	whole := site.WithFiles(loadLocalTables(site, func(_ *model.Instance, u model.Use) bool { return u.IsChecked() }))
	audit := func(tables model.Tables) *findings.Collector {
		audited := findings.NewCollector(whole, maxAuditProblems)
		auditInstances(ctx, audited, tables, pass.WholeSite)
		return audited
	}

	after := audit(change.After)
	if len(after.Report.Problems.Faults()) == 0 && ctx.Err() == nil {
		return
	}
	before := audit(change.baseline)
	if ctx.Err() != nil || before.IsFull() {
		why := "the site is too slow or has too many problems; only the changed entries were followed"
		found.Add(findings.NotChecked("", why, `run "postraft check"`))
		return
	}
	found.MergeNewProblems(before, after)
}

// baseline returns a table as it is without the part of the change that is to be checked.
func (c Change) baseline(name string) *fsm.Table {
	if _, isChecked := c.Entries[name]; isChecked {
		return c.Before(name)
	}
	return c.After(name)
}
