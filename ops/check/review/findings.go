package review

import (
	"context"
	"maps"
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/relays/site"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

// An examination is the result of examining one plan: tracing mail for the addresses that it affects through each relay's configuration,
// before and after the change. The zero value says that the plan needed no examination.
type examination struct {
	view        *site.View // the relays that were considered
	affectsMail bool       // a relay uses a table of the plan

	// The other fields are set only if mail was traced.
	report   findings.Report
	blocked  blockedSenders
	emptied  []string          // the hosted domains that lose all recipients
	traced   tracedRoutes      // only for a dry run
	versions map[string]uint64 // of each table that the traces have read, or that the plan changes
}

func (f examination) wasTraced() bool {
	return f.versions != nil
}

// hasFaults reports whether the plan would harm mail, even if only in entries that the caller may not see.
func (f examination) hasFaults() bool {
	return len(f.report.Problems.Faults()) > 0 || f.report.Hidden > 0
}

func (f examination) lacksPostfix() bool {
	return f.view != nil && f.view.LacksPostfix()
}

// applyTo reports whether the findings hold for a newer plan of the same change. They do if none of their tables has changed, and the
// plan changes no further table.
func (f examination) applyTo(plan *tables.Plan) bool {
	for name, version := range f.versions {
		if changeset.VersionOf(plan.Peek(name)) != version {
			return false
		}
	}
	for _, table := range plan.Tables {
		if _, isKnown := f.versions[table.Name]; !isKnown {
			return false
		}
	}
	return f.wasTraced()
}

// examine returns the findings for a plan. What it cannot trace in time is counted in the report as unchecked.
func (c *Change) examine(ctx context.Context, plan *tables.Plan) examination {
	if len(c.policy.examined) == 0 || plan.OnlyConfigures() {
		return examination{}
	}
	budget := c.policy.timeBudget(c.viewer, time.Since(c.started))

	found := examination{view: c.reviewer.config.Site.View(ctx)}
	traceCtx, stopTracing := context.WithCancel(ctx)
	defer stopTracing()
	relays := c.viewer.open(traceCtx, found.view)
	defer relays.close()
	found.affectsMail = slices.ContainsFunc(plan.Tables, func(table *tables.TableChange) bool { return relays.Checks(table.Name) })
	mayHarmMail := found.affectsMail || slices.ContainsFunc(plan.Tables, isDropped)
	if len(relays.instances) == 0 || !mayHarmMail {
		return found
	}

	// The budget starts only now, because the first change after a start has had to wait for Postfix's configuration.
	if !c.policy.refusesProblems() {
		timer := time.AfterFunc(site.WithinDeadline(ctx, budget), stopTracing)
		defer timer.Stop()
	}
	draft := newDraft(plan, c.policy.examined)
	found.report = c.reviewDraft(traceCtx, relays.Site, draft)
	found.report.Problems = namingRelays(found.report.Problems, found.view)
	// Only the problems can refuse a change, so its commit must not depend on the tables that are read from here on.
	found.versions = maps.Clone(draft.versions)
	found.blocked = c.findBlockedSenders(ctx, found.view, draft)
	found.emptied = c.findEmptiedDomains(ctx, found.view, draft)
	if c.request.DryRun {
		found.traced = c.previewRoutes(ctx, found, draft.immediateChange())
	}
	return found
}

// reviewDraft returns the problems that a plan causes at once, and those that it causes when temporary values expire.
func (c *Change) reviewDraft(ctx context.Context, relays *model.Site, d *draft) findings.Report {
	review := check.Review
	if c.policy.refusingTable != "" {
		review = check.ReviewFully
	}
	report := review(ctx, relays, d.immediateChange())
	if !c.viewer.HasAllRights() {
		report = hidingLocalTables(report)
	}
	deferred := d.deferredChange()
	if len(deferred.Entries) == 0 {
		return report
	}
	later := check.Review(ctx, relays, deferred)
	report.Problems = findings.Merge(report.Problems, later.Problems)
	report.Hidden += later.Hidden
	report.Unchecked += later.Unchecked
	return report
}

// hidingLocalTables only counts the problems in a relay's files, whose entries a token may not list.
func hidingLocalTables(report findings.Report) findings.Report {
	total := len(report.Problems)
	report.Problems = slices.DeleteFunc(report.Problems, func(problem api.Problem) bool { return problem.File != "" })
	report.Hidden += total - len(report.Problems)
	return report
}
