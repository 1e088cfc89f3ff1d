package reader

// The snapshot of a round has shown which copies are outdated (outdated.go). This file lets package copyfill compute their edits, and
// shares the round's budget for lookups among them.
//
// Most copies take their keys from the rows of their own query. One whose keys cannot be told from those, for example because of a pattern,
// instead looks up the site names: the users and domains in all tables of the database.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"postraft/ops/source/internal/copyfill"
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
		budget.chargeFor(share) // The update has recorded in its share what it has spent.
	}

	for _, t := range workingTasks(a.copies) {
		past := a.history.copyOf(t)
		t.outcome.OldestAnswer = past.renewal.oldestAnswer()
		if t.hasAllRows {
			// The large tables have been read after all changes so far, so those need not cause another reading.
			past.seenChanges = a.history.changes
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
	past := a.history.copyOf(t)
	job := copyfill.Job{
		Query:     t.query,
		Server:    server,
		Stored:    t.Stored,
		Tables:    a.snapshotRows(),
		RowsDoubt: t.rowsDoubt, // With this, the copy answers only the keys that it has looked up.
		Reported:  t.Reported,
		Sample:    past.sample,
		Challenge: past.challenge,
		Memory:    t.Memory,
		Names:     siteNames,
	}
	past.renewal.readers = a.request.Readers
	job.RenewFrom, job.RenewSpan = past.renewal.due(a.request.Effort)
	result, err := copyfill.Update(job)
	if err != nil {
		return err
	}

	past.recordUpdate(job, result)
	past.inputChecksum = a.inputChecksum(t) // This reads usesSiteNames, which recordUpdate has set.
	t.outcome.Update = &result
	return nil
}

// recordUpdate remembers an update of the copy for the next round.
func (h *copyHistory) recordUpdate(job copyfill.Job, result copyfill.Result) {
	h.isCurrent = true
	h.usesSiteNames = result.UsesSiteNames
	h.pending = result.Pending
	h.challenge = result.Challenge
	h.renewal.record(job, result)
}

// collectSiteNames returns the users and domains of the whole database. A query such as that for alias domains can find addresses that
// occur only in other tables.
func (a *attempt) collectSiteNames() *copyfill.Names {
	var queries []copyfill.Query
	for _, t := range workingTasks(a.copies) {
		queries = append(queries, t.query)
	}
	sources := slices.Collect(maps.Values(a.request.UnreadSources))
	for _, t := range a.tasks {
		if t.outcome.Reading != nil {
			sources = append(sources, t.outcome.Reading)
		}
	}
	return copyfill.NewNames(queries, a.snapshotRows(), sources)
}
