package reader

// A fallback copy has the server's answers to one of Postfix's queries. A round runs every few seconds, and usually nothing has changed.
// Looking up every key again would cost far too much, so this file finds out cheaply which copies are outdated:
//
//  1. Each copy gets the plan of its query, which lists the server's tables and columns that the query uses.
//  2. The small ones among those tables are read. If they are as before, and nothing else is due, no copy is outdated.
//  3. Otherwise the large tables are read too.
//  4. A copy is outdated if the checksum of its tables differs from that of its last update, or if it has lookups left to make.
//
// All this happens within the round's snapshot.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/queryshape"
)

const (
	// maxSmallRows is the size up to which a table is read in every round. That covers tables of domains, which are urgent, because Postfix
	// rejects the mail for a domain that a fallback copy lacks.
	maxSmallRows = 5000

	// These set the pause between two readings of the large tables while nothing else changes:
	//
	//	a reading takes   pause
	//	10 ms             4 s     idleCostFactor times as long
	//	1 s               30 s    maxLargePause
	//	3 s               60 s    minCostFactor times as long
	idleCostFactor = 400
	minCostFactor  = 20
	maxLargePause  = 30 * time.Second
)

// examineCopies takes the four steps, and sets isOutdated. It returns an error only if the connection is lost.
func (a *attempt) examineCopies(ctx context.Context) error {
	for _, t := range a.copies {
		if err := a.step(ctx, t, a.loadPlan); err != nil {
			return err
		}
	}

	smallTables := a.unreadTables()
	maps.DeleteFunc(smallTables, func(name string, _ *tableDemand) bool {
		return a.history.serverTables[name].rows > maxSmallRows // A table that has never been read counts as small.
	})
	if err := a.readTables(ctx, smallTables); err != nil {
		return err
	}
	if !slices.ContainsFunc(workingTasks(a.copies), a.mayBeOutdated) {
		return nil
	}

	busyBefore := a.busy
	if err := a.readTables(ctx, a.unreadTables()); err != nil {
		return err
	}
	recheckAt := time.Now().Add(largeTablePause(a.busy - busyBefore))

	for _, t := range workingTasks(a.copies) {
		known := a.history.copyOf(t)
		known.recheckAt = recheckAt
		t.hasAllRows = true
		t.isOutdated = a.hasLookupsDue(t) || a.inputChecksum(t) != known.inputChecksum
		if !t.isOutdated {
			continue
		}
		if err := a.step(ctx, t, a.findHiddenKeys); err != nil {
			return err
		}
	}
	return nil
}

func largeTablePause(readTime time.Duration) time.Duration {
	return min(idleCostFactor*readTime, max(maxLargePause, minCostFactor*readTime))
}

// loadPlan gives the query of a copy its plan. A new plan needs the server's catalog, so the previous one is reused most of the time.
func (a *attempt) loadPlan(ctx context.Context, t *task) error {
	t.query = *t.Query
	known := a.history.copyOf(t)
	if known.plan != nil && !known.renewal.isDue() && a.request.Effort != OnRequest {
		t.query.Plan = *known.plan
		return nil
	}

	// Several copies share one reading of a table, which a wrong query could make fail for all. So the query is tried first.
	table := a.connection.Table(t.work(a.connection))
	err := a.query(ctx, func(ctx context.Context) error {
		return tryLookup(ctx, table, t.Table)
	})
	if err != nil {
		return err
	}

	var plan queryshape.Plan
	err = a.query(ctx, func(ctx context.Context) (err error) {
		plan, err = table.Plan(ctx, t.query.Shape)
		return err
	})
	if err != nil {
		return fmt.Errorf("list the columns: %w", err)
	}
	known.plan = &plan
	t.query.Plan = plan
	return nil
}

// tryLookup runs the query of a copy for an invented key, to find out whether it works.
func tryLookup(ctx context.Context, reader conn.TableReader, table Table) error {
	_, err := reader.Values(ctx, table.Query.Shape, table.Query.KeyForServerTest())
	if errors.Is(err, conn.ErrKeyFails) {
		return nil
	}
	return err
}

// mayBeOutdated decides step 2. It reports whether a copy needs the large tables to be read.
func (a *attempt) mayBeOutdated(t *task) bool {
	known := a.history.copyOf(t)
	isRequested := a.request.Effort != WhatIsDue // Each greater effort includes the large tables.
	isDue := !time.Now().Before(known.recheckAt)
	hasSeenAllChanges := known.seenChanges == a.history.changes
	return isRequested || isDue || !hasSeenAllChanges || a.hasLookupsDue(t)
}

// hasLookupsDue reports whether a copy must be updated even if its rows are as before.
func (a *attempt) hasLookupsDue(t *task) bool {
	known := a.history.copyOf(t)
	isRequested := a.request.Effort == OnRequest
	mayBeWrong := t.IsEdited || len(t.Reported) > 0
	isIncomplete := !known.isCurrent || known.pending > 0
	return isRequested || mayBeWrong || isIncomplete || known.renewal.isDue()
}

// inputChecksum returns a checksum of everything from which the update of a copy chooses its keys. All tables must have been read.
func (a *attempt) inputChecksum(t *task) uint64 {
	sum := xxh3.HashString(fmt.Sprint(t.query.Domains))
	for _, use := range t.query.Plan.Uses {
		sum += a.rows[use.Table].snapshot.Checksum()
	}
	if !a.history.copyOf(t).usesSiteNames {
		return sum
	}
	for _, rows := range a.rows {
		sum += rows.snapshot.Checksum()
	}
	for _, source := range a.history.sources {
		sum += source.checksum
	}
	return sum
}

// findHiddenKeys sets whyKeysHidden if the server may find a key that occurs in no row that was read. That is so if a row has a pattern, or
// if the account cannot see all rows. The copy then answers only for the keys that it has looked up.
func (a *attempt) findHiddenKeys(ctx context.Context, t *task) error {
	for _, use := range t.query.Plan.Uses {
		if why := a.rows[use.Table].whyHidden; why != "" {
			t.whyKeysHidden = why
			return nil
		}
	}
	if len(t.query.Plan.Patterns) == 0 {
		return nil
	}
	return a.query(ctx, func(ctx context.Context) error {
		hasPatterns, err := a.connection.Table(t.work(a.connection)).HasPatterns(ctx, t.query, a.snapshotRows())
		if hasPatterns {
			t.whyKeysHidden = queryshape.PatternDoubt
		}
		return err
	})
}
