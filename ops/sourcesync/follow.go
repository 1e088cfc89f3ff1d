package sourcesync

import (
	"context"
	"maps"
	"time"

	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/internal/support/task"
	"postraft/ops/tables"
)

// A follower runs the rounds of one duty: the tables of a database, or one command.
//
// Each table has a time for its next sync, and a round begins when the first of them is due. It then includes all tables, so that they
// show one moment, except those with a schedule of their own. A round also begins early if a table is urgent, which means that it is
// stale only for lack of a sync.
type follower struct {
	*Coordinator
	duty duty

	last          map[*ownSource]lastSync
	earliestStart time.Time // before which no round may begin early
}

// A lastSync is what a follower remembers of the last sync of a table.
type lastSync struct {
	began    attempt // when, and with which definition
	ended    time.Time
	next     time.Time
	err      error
	versions map[string]uint64 // see importedVersions

	failingSince time.Time // zero after a success

	// hasOwnSchedule keeps the table out of the rounds until it is due itself. Its query may fail while the database works, or its entries
	// may expire, so that each sync is a write.
	hasOwnSchedule bool
}

// follow carries out the duty of a reader until ctx ends.
func (c *Coordinator) follow(ctx context.Context, d duty) {
	c.waitReady(ctx)
	f := &follower{Coordinator: c, duty: d, last: map[*ownSource]lastSync{}}
	isEarly := false
	for ctx.Err() == nil {
		start := time.Now()
		minInterval := f.runRound(ctx, isEarly)

		// A node on a bad link can request one sync after another. So two early rounds keep the distance that the source can afford.
		f.earliestStart = start.Add(minInterval)
		if isEarly {
			f.earliestStart = start.Add(max(minInterval, IntervalFor(time.Since(start))))
		}
		isEarly = pauseUntil(ctx, f.nextRound(), f.isAnyUrgent)
	}
}

// runRound synchronizes the tables that take part in the next round. It returns source.RoundResult.MinInterval.
func (f *follower) runRound(ctx context.Context, isEarly bool) (minInterval time.Duration) {
	r := &round{syncer: f.syncer, service: f.service, database: f.duty.database}
	if isEarly {
		r.effort = source.AllTables
	}
	previous := f.last
	f.last = map[*ownSource]lastSync{}
	for _, own := range f.sourcesOf(ctx, f.duty) {
		last := previous[own]
		f.last[own] = last
		if last.hasOwnSchedule && time.Now().Before(last.next) && !f.isUrgent(own, last) {
			r.skipped = append(r.skipped, own)
			continue
		}
		if !last.ended.IsZero() {
			own.expectSyncNow()
		}
		last.began = own.begin(f.beginIndex(ctx, own.table.Table))
		f.last[own] = last
		r.tables = append(r.tables, newTableSync(own, tables.ImportOptions{}))
	}
	if len(r.tables) == 0 {
		return 0
	}

	versions := f.importedVersions()
	r.run(ctx)
	if ctx.Err() != nil {
		return 0
	}
	for _, t := range r.tables {
		f.record(r, t, versions)
	}
	return r.readResult.MinInterval
}

// record stores the outcome of a table's sync, and schedules the next.
func (f *follower) record(r *round, t *tableSync, versions map[string]uint64) {
	last := f.last[t.own]
	r.report(t, last.began)
	last.ended = time.Now()
	last.err = t.err
	last.versions = versions
	if t.err == nil {
		last.failingSince = time.Time{}
	} else if last.failingSince.IsZero() {
		last.failingSince = last.ended
	}

	interval := r.intervalFor(t, last.began.start, last.failingSince)
	last.hasOwnSchedule = t.err != nil && r.readResult.Err == nil
	if f.service.Node().SettingsOf(t.name()).ExpireAfter > 0 {
		interval = t.own.table.Every
		last.hasOwnSchedule = true
	}
	last.next = last.began.start.Add(interval)
	t.own.schedule(last.began.start, interval)
	f.last[t.own] = last
}

// nextRound returns when the first table is due.
func (f *follower) nextRound() time.Time {
	next := time.Now().Add(DefaultInterval)
	for _, last := range f.last {
		if last.next.Before(next) {
			next = last.next
		}
	}
	return next
}

// isAnyUrgent reports whether a round should begin now, ahead of the schedule.
func (f *follower) isAnyUrgent() bool {
	if time.Now().Before(f.earliestStart) {
		return false
	}
	for own, assigned := range f.roles() {
		if assigned != reading || !f.duty.covers(own) {
			continue
		}
		if last, isKnown := f.last[own]; !isKnown || f.isUrgent(own, last) {
			return true
		}
	}
	return false
}

// isUrgent reports whether the last sync of a table does not count any more, or whether the cause of its failure may be gone.
func (f *follower) isUrgent(own *ownSource, last lastSync) bool {
	if own.needsSync() || own.hasNewDefinition(last.began) || f.isRequested(own.table.Table, last.began) {
		return true
	}
	return last.err != nil && time.Since(last.ended) >= minAdaptiveInterval && f.mayRetry(own, last.err, last.versions)
}

// isRequested reports whether a node has requested a later sync of a table than the given one.
func (c *Coordinator) isRequested(table string, last attempt) bool {
	return c.requestedIndex(c.site.Load(), table) > last.index
}

// mayRetry reports whether the pause after a failed sync should end. That pause can be long, which is safe only while the table is stale.
// So it ends when a manual sync has succeeded. Problems may also be gone once the importedVersions differ from those before the sync.
func (c *Coordinator) mayRetry(own *ownSource, failure error, versions map[string]uint64) bool {
	if !own.hasFailed() {
		return true
	}
	return api.Classify(failure).Reason == api.ReasonProblems && !maps.Equal(c.importedVersions(), versions)
}

// importedVersions returns the version of each table that has a source or a watched file.
func (c *Coordinator) importedVersions() map[string]uint64 {
	state := c.node.FSM().State()
	versions := map[string]uint64{}
	for _, name := range c.site.Load().importedTables() {
		if table, exists := state.Table(name); exists {
			versions[name] = table.Version
		}
	}
	return versions
}

// pauseUntil waits until a deadline, or until mayEnd returns true. It reports whether the pause has ended early.
func pauseUntil(ctx context.Context, deadline time.Time, mayEnd func() bool) (isEarly bool) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for {
		task.Sleep(ctx, stepInterval)
		if ctx.Err() != nil {
			return false
		}
		if mayEnd() {
			return true
		}
	}
}
