package source

// A fallback copy holds the answers that an SQL or LDAP server has given to one Postfix query, for the time when that server is down. This
// file brings the copies of one database up to date, as the last step of a round (round.go).
//
// A round runs every few seconds, and usually nothing has changed. Looking up every key again would cost too much, so the round reads the
// rows that the queries use, and updates a copy only if those differ:
//
//  1. Each copy gets the plan of its query, which lists the server's tables and columns that the query uses.
//  2. The small ones among those tables are read. If they are as before, and nothing else is due, the round ends here.
//  3. The large tables are read too (serverrows.go).
//  4. Package copyfill updates each copy whose rows have changed, or that has lookups left to make.
//
// Invariant: a copy is updated only after all tables of its plan have been read, in the snapshot in which its keys are looked up.
//
// As in round.go, a method returns an error only if the connection is lost, unless it is called through runStep.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/dict/internal/database/copyfill"
)

// A fallbackRound holds the state of round.updateFallbacks.
type fallbackRound struct {
	*round
	fallbacks []*tableTask

	// These describe the server's tables that have been read, by their names on the server.
	rows          map[string]*copyfill.Rows
	whyRowsHidden map[string]string // why the account may not see all rows; usually empty
}

// updateFallbacks takes the four steps, and sets the outcome of each fallback copy.
func (r *round) updateFallbacks(ctx context.Context, fallbacks []*tableTask) error {
	if len(fallbacks) == 0 {
		return nil
	}
	f := &fallbackRound{
		round:         r,
		fallbacks:     fallbacks,
		rows:          map[string]*copyfill.Rows{},
		whyRowsHidden: map[string]string{},
	}
	for _, t := range fallbacks {
		if err := f.runStep(ctx, t, f.loadPlan); err != nil {
			return err
		}
	}
	if err := f.readSmallTables(ctx); err != nil {
		return err
	}
	if f.needsLargeTables() {
		if err := f.readRemainingTables(ctx); err != nil {
			return err
		}
		if err := f.updateOutdated(ctx); err != nil {
			return err
		}
	}

	for _, t := range fallbacks {
		if t.hasFailed() {
			delete(f.readerState.fallbacks, t.Name) // The plan may be outdated, so the next round makes a new one.
		} else {
			t.outcome.OldestAnswer = f.copyStateOf(t).renewal.oldestAnswer()
		}
	}
	return nil
}

// copyStateOf returns what the Reader remembers of a copy from earlier rounds. A change of the query empties that state.
func (f *fallbackRound) copyStateOf(t *tableTask) *fallbackState {
	copyState := f.readerState.fallbacks[t.Name]
	if copyState == nil || !copyState.isFor(t.query) {
		copyState = newFallbackState(t.query)
		f.readerState.fallbacks[t.Name] = copyState
	}
	return copyState
}

// loadPlan gives the query of a copy its plan. A new plan needs the server's catalog, so the previous one is reused most of the time.
func (f *fallbackRound) loadPlan(ctx context.Context, t *tableTask) error {
	copyState := f.copyStateOf(t)
	canReuse := copyState.plan != nil && !copyState.renewal.isDue() && f.request.Effort != OnRequest
	if canReuse {
		t.query.Plan = *copyState.plan
		return nil
	}

	// Several copies share one reading of a table, which a wrong query could make fail for all. So the query is tried first.
	server := f.serverFor(ctx, t)
	if _, err := server.Ask(t.query.KeyForServerTest()); err != nil {
		return err
	}
	defer f.countStatement(time.Now())
	plan, err := server.table.plan()
	if err != nil {
		return fmt.Errorf("list the columns: %w", err)
	}
	copyState.plan = &plan
	t.query.Plan = plan
	return nil
}

// needsLargeTables decides step 2: it reports whether the round must continue after the small tables.
func (f *fallbackRound) needsLargeTables() bool {
	areRequested := f.request.Effort != WhatIsDue // Each greater effort includes the large tables.
	areDue := time.Now().After(f.readerState.largeDueAt)
	return areRequested || areDue || f.differsFromLastRound() || slices.ContainsFunc(withoutFailed(f.fallbacks), f.hasLookupsDue)
}

// hasLookupsDue reports whether a copy must be updated even if its rows are as before.
func (f *fallbackRound) hasLookupsDue(t *tableTask) bool {
	copyState := f.copyStateOf(t)
	isRequested := f.request.Effort == OnRequest
	mayBeWrong := t.IsEdited || t.wasDiscarded || len(t.Reported) > 0
	isIncomplete := !copyState.isUpdated || copyState.pending > 0
	return isRequested || mayBeWrong || isIncomplete || copyState.renewal.isDue()
}

// updateOutdated is step 4. The lookups of a round have a budget, of which each copy gets an equal share. The copies with the fewest
// pending lookups go first, so that what they leave unused benefits the others.
func (f *fallbackRound) updateOutdated(ctx context.Context) error {
	var queries []copyfill.Query
	var outdated []*tableTask
	for _, t := range withoutFailed(f.fallbacks) {
		queries = append(queries, t.query)
		if f.hasLookupsDue(t) || f.inputChecksum(t) != f.copyStateOf(t).inputChecksum {
			outdated = append(outdated, t)
		}
	}
	slices.SortStableFunc(outdated, func(a, b *tableTask) int {
		return cmp.Compare(f.copyStateOf(a).pending, f.copyStateOf(b).pending)
	})

	// Only some queries need the users and domains of the whole database, so those are collected on demand.
	names := sync.OnceValue(func() *copyfill.Names {
		sources := slices.Collect(maps.Values(f.sourceContents()))
		return copyfill.NewNames(queries, f.rows, sources)
	})

	budget := f.budgetForLookups()
	for i, t := range outdated {
		share := budget.dividedBy(len(outdated) - i)
		err := f.runStep(ctx, t, func(ctx context.Context, t *tableTask) error {
			return f.update(ctx, t, names, &share)
		})
		if err != nil {
			return err
		}
		budget.chargeFor(share)
	}
	return nil
}

// update computes the edits of one copy, and stores them in its outcome.
func (f *fallbackRound) update(ctx context.Context, t *tableTask, names func() *copyfill.Names, budget *lookupBudget) error {
	copyState := f.copyStateOf(t)
	server := f.serverFor(ctx, t)
	server.budget = budget

	whyKeysHidden, err := f.whyRowsHideKeys(server, t)
	if err != nil {
		return err
	}

	job := copyfill.Job{
		Query:     t.query,
		Server:    server,
		Stored:    t.Stored,
		Tables:    f.rows,
		RowsDoubt: whyKeysHidden,
		Reported:  t.Reported,
		Memory:    t.config.memory,
		Names:     names,
	}
	job.RenewFrom, job.RenewSpan = copyState.renewal.due(f.request.Effort)
	result, err := copyfill.Update(job)
	if err != nil {
		return err
	}
	copyState.recordUpdate(job, result)
	copyState.inputChecksum = f.inputChecksum(t)
	t.outcome.Update = &result
	return nil
}

// whyRowsHideKeys returns why the server may find a key that occurs in no row that was read: a row is a pattern, or the account cannot see
// all rows. The copy then answers only for the keys that it has looked up. The result is usually empty.
func (f *fallbackRound) whyRowsHideKeys(server *probedServer, t *tableTask) (string, error) {
	why, err := server.table.patternDoubt(t.query.Plan, f.rows)
	if err != nil {
		return "", err
	}
	for _, use := range t.query.Plan.Uses {
		why = cmp.Or(why, f.whyRowsHidden[use.Table])
	}
	return why, nil
}

// serverFor returns the server as a copy sees it: it runs that copy's query on the connection of the round.
func (f *fallbackRound) serverFor(ctx context.Context, t *tableTask) *probedServer {
	hasDomain := func(table, domain string) (bool, error) {
		found, err := f.request.Find(ctx, table, []string{domain})
		return slices.Contains(found, domain), err
	}
	table := t.config.serverTable(ctx, f.conn, t.query.Shape, f.copyStateOf(t))
	return newProbedServer(t.config, table, hasDomain, f.countStatement)
}
