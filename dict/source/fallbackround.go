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
	fallbacks []*tableRead

	// These describe the server's tables that have been read, by their names on the server.
	rows        map[string]*copyfill.Rows
	missingRows map[string]string // why the account may not see all rows; usually empty
}

// updateFallbacks takes the four steps, and sets the outcome of each fallback copy.
func (r *round) updateFallbacks(ctx context.Context, fallbacks []*tableRead) error {
	if len(fallbacks) == 0 {
		return nil
	}
	f := &fallbackRound{
		round:       r,
		fallbacks:   fallbacks,
		rows:        map[string]*copyfill.Rows{},
		missingRows: map[string]string{},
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
		if err := f.readLargeTables(ctx); err != nil {
			return err
		}
		if err := f.updateOutdated(ctx); err != nil {
			return err
		}
	}

	for _, t := range fallbacks {
		if t.hasFailed() {
			delete(f.state.fallbacks, t.Name) // The failure may be due to an outdated plan, so the next round makes a new one.
		} else {
			t.outcome.OldestAnswer = f.stateOf(t).renewal.oldestAnswer()
		}
	}
	return nil
}

// stateOf returns what the Reader remembers of a copy from earlier rounds. After a change of the query, it starts with an empty state.
func (f *fallbackRound) stateOf(t *tableRead) *fallbackState {
	state := f.state.fallbacks[t.Name]
	if state == nil || !state.isFor(t.query) {
		state = newFallbackState(t.query)
		f.state.fallbacks[t.Name] = state
	}
	return state
}

// loadPlan gives the query of a copy its plan. A new plan needs the server's catalog, so the previous one is reused most of the time.
func (f *fallbackRound) loadPlan(ctx context.Context, t *tableRead) error {
	state := f.stateOf(t)
	canReuse := state.plan != nil && !state.renewal.isDue() && f.request.Effort != OnRequest
	if canReuse {
		t.query.Plan = *state.plan
		return nil
	}

	// Several copies share one reading of a table, which a wrong query could make fail for all. So the query is tried first.
	server := f.serverFor(ctx, t)
	if _, err := server.Ask(t.query.ControlKey()); err != nil {
		return err
	}
	defer f.countStatement(time.Now())
	plan, err := server.table.plan()
	if err != nil {
		return fmt.Errorf("list the columns: %w", err)
	}
	state.plan = &plan
	t.query.Plan = plan
	return nil
}

// needsLargeTables decides step 2: it reports whether the round must continue after the small tables.
func (f *fallbackRound) needsLargeTables() bool {
	isDue := f.request.Effort != WhatIsDue || time.Now().After(f.state.largeDueAt)
	return isDue || f.differsFromLastRound() || slices.ContainsFunc(withoutFailed(f.fallbacks), f.hasLookupsDue)
}

// hasLookupsDue reports whether a copy must be updated even if its rows are as before.
func (f *fallbackRound) hasLookupsDue(t *tableRead) bool {
	state := f.stateOf(t)
	isRequested := f.request.Effort == OnRequest
	mayBeWrong := t.IsEdited || len(t.Reported) > 0
	isIncomplete := !state.isUpdated || state.pending > 0
	return isRequested || mayBeWrong || isIncomplete || state.renewal.isDue()
}

// updateOutdated is step 4. The lookups of a round have a budget, of which each copy gets an equal share. The copies with the fewest
// pending lookups go first, so that what they leave unused benefits the others.
func (f *fallbackRound) updateOutdated(ctx context.Context) error {
	var queries []copyfill.Query
	var outdated []*tableRead
	for _, t := range withoutFailed(f.fallbacks) {
		queries = append(queries, t.query)
		if f.hasLookupsDue(t) || f.inputChecksum(t) != f.stateOf(t).inputChecksum {
			outdated = append(outdated, t)
		}
	}
	slices.SortStableFunc(outdated, func(a, b *tableRead) int {
		return cmp.Compare(f.stateOf(a).pending, f.stateOf(b).pending)
	})

	// Only some queries need the users and domains of the whole database, so those are collected on demand.
	names := sync.OnceValue(func() *copyfill.Names {
		sources := slices.Collect(maps.Values(f.sourceContents()))
		return copyfill.NewNames(queries, f.rows, sources)
	})

	budget := f.budgetForLookups()
	for i, t := range outdated {
		share := budget.dividedBy(len(outdated) - i)
		grantedTime := share.limit.time
		err := f.runStep(ctx, t, func(ctx context.Context, t *tableRead) error {
			return f.update(ctx, t, names, &share)
		})
		if err != nil {
			return err
		}
		// An update extends its share by the time that it takes to list its keys. The other copies are not charged for that.
		budget.subtract(cost{time: min(share.spent.time, grantedTime), statements: share.spent.statements})
	}
	return nil
}

// update computes the edits of one copy, and stores them in its outcome.
func (f *fallbackRound) update(ctx context.Context, t *tableRead, names func() *copyfill.Names, budget *lookupBudget) error {
	state := f.stateOf(t)
	server := f.serverFor(ctx, t)
	server.budget = budget

	// A copy normally infers that a key which occurs in no row is not found. That does not hold if a row is a pattern, or if the account
	// cannot see all rows. Such a reason is called a doubt, and limits the copy to the keys that it has looked up.
	doubt, err := server.table.patternDoubt(t.query.Plan, f.rows)
	if err != nil {
		return err
	}
	for _, use := range t.query.Plan.Uses {
		doubt = cmp.Or(doubt, f.missingRows[use.Table])
	}

	job := copyfill.Job{
		Query:     t.query,
		Server:    server,
		Stored:    t.Stored,
		Tables:    f.rows,
		RowsDoubt: doubt,
		Reported:  t.Reported,
		Memory:    t.file.memory,
		Names:     names,
	}
	job.RenewFrom, job.RenewSpan = state.renewal.due(f.request.Effort)
	result, err := copyfill.Update(job)
	if err != nil {
		return err
	}
	state.recordUpdate(job, result)
	state.inputChecksum = f.inputChecksum(t)
	t.outcome.Update = &result
	return nil
}

// serverFor returns the server as a copy sees it: it runs that copy's query on the connection of the round.
func (f *fallbackRound) serverFor(ctx context.Context, t *tableRead) *probedServer {
	hasDomain := func(table, domain string) (bool, error) {
		found, err := f.request.Find(ctx, table, []string{domain})
		return slices.Contains(found, domain), err
	}
	table := t.file.serverTable(ctx, f.conn, t.query.Shape, f.stateOf(t))
	return newProbedServer(t.file, table, hasDomain, f.countStatement)
}
