package reader

// A round runs every few seconds, and usually nothing has changed. Looking up every key again would cost far too much, so this file finds
// out cheaply which copies are outdated:
//
//  1. Each copy gets the plan of its query, which lists the server's tables and columns that the query uses.
//  2. The small ones among those tables are read. If they are as before, and nothing else is due, no copy is outdated.
//  3. Otherwise the large tables are read too.
//  4. A copy is outdated if the checksum of its tables differs from that of its last update, or if it has lookups left to make.
//
// All this happens within the round's snapshot. What the earlier rounds have found out about a copy is in its copyHistory.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"
)

const (
	// maxSmallRows is the size up to which a table is read in every round. That covers tables of domains, which are urgent, because Postfix
	// rejects the mail for a domain that a fallback copy lacks.
	maxSmallRows = 5000

	// These set the pause between two readings of the large tables while nothing else changes:
	//
	//	a reading takes   pause
	//	10 ms             4 s     idleCostFactor times as long
	//	1 s               30 s    usualLargePause
	//	3 s               60 s    minCostFactor times as long
	idleCostFactor  = 400
	minCostFactor   = 20
	usualLargePause = 30 * time.Second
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
	recheckAt := time.Now().Add(stretch(largeTablePause(a.busy-busyBefore), a.request.Readers))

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
	return min(idleCostFactor*readTime, max(usualLargePause, minCostFactor*readTime))
}

// mayBeOutdated decides step 2. It reports whether a copy needs the large tables to be read.
func (a *attempt) mayBeOutdated(t *task) bool {
	known := a.history.copyOf(t)
	isRequested := a.request.Effort != WhatIsDue // Each greater effort includes the large tables.
	isDue := !time.Now().Before(known.recheckAt)
	// A change of any small table or source suggests that a panel is at work, and that the large tables have changed too.
	hasSeenAllChanges := known.seenChanges == a.history.changes
	return isRequested || isDue || !hasSeenAllChanges || a.hasLookupsDue(t)
}

// hasLookupsDue reports whether a copy must be updated even if its rows are as before.
func (a *attempt) hasLookupsDue(t *task) bool {
	known := a.history.copyOf(t)
	isRequested := a.request.Effort == OnRequest
	mayBeWrong := t.IsEdited || len(t.Reported) > 0       // A relay has withheld an answer, or has got another one from the server.
	isIncomplete := !known.isCurrent || known.pending > 0 // The last update was discarded, or has left lookups for later.
	hasOldAnswers := known.renewal.isDue()                // An answer may depend on more than rows, so each is asked again from time to time.
	return isRequested || mayBeWrong || isIncomplete || hasOldAnswers
}

// inputChecksum returns a checksum of everything on which the update of a copy depends. All tables must have been read.
func (a *attempt) inputChecksum(t *task) uint64 {
	sum := xxh3.HashString(fmt.Sprint(t.query.Domains, t.query.Encoding, t.query.Plan.ColumnTypes, t.query.Plan.IsVolatile))
	for _, use := range t.query.Plan.Uses {
		sum += a.rows[use.Table].snapshot.Checksum()
	}
	if !a.history.copyOf(t).usesSiteNames {
		return sum
	}

	// The last update has also taken addresses from the other tables of the database, as a query with a pattern needs.
	for _, rows := range a.rows {
		sum += rows.snapshot.Checksum()
	}
	for _, source := range a.history.sources {
		sum += source.checksum
	}
	return sum
}
