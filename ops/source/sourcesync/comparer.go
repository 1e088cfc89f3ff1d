package sourcesync

// A copy of an SQL or LDAP table may answer in an outage only if it was right when the server failed. Usually the syncs ensure that. While
// the cluster cannot store them, each node compares its copies with the server (comparison.go). This file schedules the comparisons, and
// passes their findings to package copylag. With five members and a sync every 2 seconds:
//
//	10:00:00   quorum is lost
//	10:00:30   the first node compares, and then every 10 seconds
//	10:00:31   the second node compares, and then every 10 seconds
//
// Invariant: all nodes together load the server no more than the syncs did. A node cannot know which others are comparing, so it
// multiplies its interval by the number of members.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/proxy/copylag"
)

// firstComparisonDelay is how long a table needs comparisons before it gets the first. It covers an election and the restart of an agent.
const firstComparisonDelay = 30 * time.Second

// A comparer schedules this node's comparisons for one database. Only one goroutine uses it.
type comparer struct {
	coordinator *Coordinator
	lags        *copylag.Tracker
	database    *databaseReader
	tables      map[*trackedSource]*scheduledTable
}

// A scheduledTable is what a comparer remembers of one table between two comparisons.
type scheduledTable struct {
	src          *trackedSource
	dueAt        time.Time
	failingSince time.Time       // zero unless the last comparison has failed
	lastFinding  copylag.Finding // of the last comparison that has succeeded
	draft        draftCopy       // only a fallback copy uses it
}

// needsComparison reports whether this node should compare a table with its server.
func (c *Coordinator) needsComparison(src *trackedSource) bool {
	name := src.table.Table
	if !src.isInDatabase() || !c.syncer.isStandIn(src) || src.currentLogin() == "" {
		return false
	}
	shared := c.site.Load().sources[name]
	switch c.syncer.SyncState(name) {
	case copylag.Failing:
		// If the reader merely cannot read the server, the other nodes try to replace it instead (jobs.go).
		return c.cannotStoreSyncs(shared)
	case copylag.Held:
		// A sync that holds back deletions does not count as applied, so only a comparison can show that it has made all other changes.
		return c.syncer.lags.Record(name).IsBehind() && !shared.isEmptied()
	default:
		return false
	}
}

// cannotStoreSyncs reports whether the syncs of a source fail to reach this node for a reason in the cluster, and not in the database.
func (c *Coordinator) cannotStoreSyncs(shared sharedSource) bool {
	_, isCutOff := c.node.Outage()
	_, hasLeader := c.board.Leader()
	if isCutOff || !hasLeader {
		return true
	}
	reader, isAssigned := shared.reader()
	if !isAssigned || shared.assignment.Trouble == readerDown {
		return true
	}
	return reader.Failure != nil && (reader.IsNodeFault || reader.Failure.Kind == api.Full)
}

// databasesToCompare returns the databases with a table that needs comparisons. The map's keys contain passwords, and must not be logged.
func (c *Coordinator) databasesToCompare() map[string]*databaseReader {
	databases := map[string]*databaseReader{}
	for _, src := range c.syncer.trackedSources() {
		if c.needsComparison(src) {
			database := c.syncer.databases.of(src)
			databases[fmt.Sprint(database.readerKey)] = database
		}
	}
	return databases
}

// runComparer compares the tables of a database until ctx ends. It keeps its connection open, because each login costs queries too.
func (c *Coordinator) runComparer(ctx context.Context, database *databaseReader) {
	var connections sync.WaitGroup
	defer connections.Wait()
	connections.Go(func() { database.reader.Pool.Run(ctx) })

	r := &comparer{coordinator: c, lags: c.syncer.lags, database: database, tables: map[*trackedSource]*scheduledTable{}}
	for wait.Sleep(ctx, stepInterval) {
		r.updateSchedule()
		if due := dueTables(r.tables, time.Now()); len(due) > 0 {
			r.compareAndReschedule(ctx, due)
		}
	}
	for src := range r.tables {
		r.unschedule(src)
	}
}

// updateSchedule adds the tables that have begun to need comparisons, and removes the ones that no longer do.
func (r *comparer) updateSchedule() {
	c := r.coordinator
	// The nodes start one after another, so that they neither query the server nor try a wrong password at the same moment.
	position := max(slices.Index(c.site.Load().servers, c.node.ID()), 0)
	firstDueAt := time.Now().Add(firstComparisonDelay + time.Duration(position)*trialSpacing)

	isNeeded := map[*trackedSource]bool{}
	for _, src := range c.syncer.trackedSources() {
		isNeeded[src] = src.readerKey() == r.database.readerKey && c.needsComparison(src)
		if isNeeded[src] && r.tables[src] == nil {
			r.tables[src] = &scheduledTable{src: src, dueAt: firstDueAt}
		}
	}
	for src := range r.tables {
		if !isNeeded[src] {
			r.unschedule(src)
		}
	}
}

func (r *comparer) unschedule(src *trackedSource) {
	r.lags.StopComparing(src.table.Table)
	src.setRefusedComparisonLogin("")
	delete(r.tables, src)
}

// dueTables returns the tables that are due, plus the ones that share a schedule with them.
func dueTables(tables map[*trackedSource]*scheduledTable, now time.Time) []*scheduledTable {
	var due []*scheduledTable
	for _, table := range tables {
		if !now.Before(table.dueAt) {
			due = append(due, table)
		}
	}
	var together []*scheduledTable
	for _, table := range tables {
		if slices.Contains(due, table) || slices.ContainsFunc(due, table.sharesScheduleWith) {
			together = append(together, table)
		}
	}
	return together
}

// sharesScheduleWith reports whether two tables are compared together. As with syncs, that takes the same source_interval. A table whose
// comparisons fail has its own schedule.
func (t *scheduledTable) sharesScheduleWith(other *scheduledTable) bool {
	return t.src.table.hasIntervalOf(other.src.table) && t.failingSince.IsZero() && other.failingSince.IsZero()
}

// compareAndReschedule runs one comparison for some tables, records its findings, and schedules the next.
func (r *comparer) compareAndReschedule(ctx context.Context, due []*scheduledTable) {
	members := max(len(r.coordinator.site.Load().servers), 1)
	request := comparisonRequest{database: r.database, tables: map[*trackedSource]tableToCompare{}, members: members}
	for _, table := range due {
		// Only a comparison of all rows can show that a copy which is behind is right again.
		needsAllRows := table.lastFinding == copylag.FoundNothingYet && r.lags.Record(table.src.table.Table).IsBehind()
		request.tables[table.src] = tableToCompare{draft: &table.draft, needsAllRows: needsAllRows}
	}

	result := r.coordinator.compareUnlessLockoutRisk(ctx, request, due[0].src.table.Table)
	if ctx.Err() != nil {
		return
	}
	for _, table := range due {
		r.recordResult(table, result)
		interval := table.singleNodeInterval(time.Since(result.began), result.read)
		table.dueAt = result.began.Add(time.Duration(members) * interval)
	}
}

// recordResult records the finding for a table, or that its comparison has failed.
func (r *comparer) recordResult(table *scheduledTable, result comparisonResult) {
	name := table.src.table.Table
	comparison, hasSucceeded := result.byTable[name]
	if !hasSucceeded {
		r.lags.StopComparing(name)
		if table.failingSince.IsZero() {
			table.failingSince = result.began
		}
		return
	}
	r.lags.NoteComparison(name, comparison)
	table.lastFinding = comparison.Finding
	table.failingSince = time.Time{}
}

// singleNodeInterval returns the time between the starts of two comparisons if no other node made any. took and read describe the last.
func (t *scheduledTable) singleNodeInterval(took time.Duration, read source.RoundResult) time.Duration {
	interval := t.src.table.Every
	switch {
	case !t.failingSince.IsZero():
		interval = min(retryPause(time.Since(t.failingSince)), interval)
	case t.src.table.IsAdaptive:
		interval = min(IntervalFor(read.Busy), interval)
	}
	return max(interval, fillCostFactor*took, read.MinInterval)
}
