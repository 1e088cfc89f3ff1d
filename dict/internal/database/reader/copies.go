package reader

// A fallback copy has the server's answers to one of Postfix's queries. The snapshot of a round has shown which copies are outdated
// (outdated.go). This file lets package copyfill compute their edits, and shares the round's budget for lookups among them.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"postraft/dict"
	"postraft/dict/internal/database/copyfill"
)

// updateCopies sets the outcome of each fallback copy. It returns an error only if the connection is lost.
func (a *attempt) updateCopies(ctx context.Context) error {
	outdated := slices.DeleteFunc(workingTasks(a.copies), func(t *task) bool { return !t.isOutdated })

	// Each copy gets an equal share of what is left. Those with the fewest pending lookups go first, so that the others get what they leave.
	slices.SortStableFunc(outdated, func(x, y *task) int {
		return cmp.Compare(a.history.copyOf(x).pending, a.history.copyOf(y).pending)
	})
	budget := a.budgetForLookups()
	siteNames := sync.OnceValue(a.collectSiteNames) // Only some queries need them.
	for i, t := range outdated {
		share := budget.dividedBy(len(outdated) - i)
		err := a.step(ctx, t, func(ctx context.Context, t *task) error {
			return a.updateCopy(ctx, t, siteNames, &share)
		})
		if err != nil {
			return err
		}
		budget.chargeFor(share)
	}

	for _, t := range workingTasks(a.copies) {
		known := a.history.copyOf(t)
		t.outcome.OldestAnswer = known.renewal.oldestAnswer()
		if t.hasAllRows {
			known.seenChanges = a.history.changes
		}
	}
	return nil
}

// updateCopy computes the edits of one copy, and stores them in its outcome.
func (a *attempt) updateCopy(ctx context.Context, t *task, siteNames func() *copyfill.Names, budget *lookupBudget) error {
	if err := a.refreshSample(ctx, t); err != nil {
		return err
	}
	server, err := newCopyServer(ctx, a, t, budget)
	if err != nil {
		return err
	}
	known := a.history.copyOf(t)
	job := copyfill.Job{
		Query:     t.query,
		Server:    server,
		Stored:    t.Stored,
		Tables:    a.snapshotRows(),
		RowsDoubt: t.whyKeysHidden,
		Reported:  t.Reported,
		Sample:    known.sample,
		Challenge: known.challenge,
		Memory:    t.Memory,
		Names:     siteNames,
	}
	job.RenewFrom, job.RenewSpan = known.renewal.due(a.request.Effort)
	result, err := copyfill.Update(job)
	if err != nil {
		return err
	}

	known.isCurrent = true
	known.usesSiteNames = result.UsesSiteNames
	known.pending = result.Pending
	known.challenge = result.Challenge
	known.inputChecksum = a.inputChecksum(t) // This depends on usesSiteNames.
	known.renewal.record(job, result)
	t.outcome.Update = &result
	return nil
}

// collectSiteNames returns the users and domains of the whole database. A query such as that for alias domains can find addresses that
// occur only in other tables.
func (a *attempt) collectSiteNames() *copyfill.Names {
	var queries []copyfill.Query
	for _, t := range workingTasks(a.copies) {
		queries = append(queries, t.query)
	}
	var sources []dict.Content
	sources = slices.AppendSeq(sources, maps.Values(a.request.UnreadSources))
	for _, t := range a.tasks {
		if t.outcome.Reading != nil {
			sources = append(sources, t.outcome.Reading)
		}
	}
	return copyfill.NewNames(queries, a.snapshotRows(), sources)
}
