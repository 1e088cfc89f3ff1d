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

// A follower synchronizes the tables of one duty on their schedule, and earlier when a table is stale for lack of a sync. A round begins
// when any table is due. It includes all others, except those that rest after a failure of their own.
type follower struct {
	*Coordinator
	duty duty

	last     map[*ownSource]lastSync
	earliest time.Time // before which no round may begin early
}

// A lastSync is what a follower remembers of the last sync of a table.
type lastSync struct {
	began    attempt
	ended    time.Time
	next     time.Time
	err      error
	versions map[string]uint64 // see importedVersions

	failingSince time.Time // zero after a success
	isResting    bool      // the table takes no part in rounds until it is due itself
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
		f.earliest = start.Add(minInterval)
		if isEarly {
			f.earliest = start.Add(max(minInterval, IntervalFor(time.Since(start))))
		}
		isEarly = pauseUntil(ctx, f.nextRound(), f.isAnyWanted)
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
		if last.isResting && time.Now().Before(last.next) && !f.isWanted(own, last) {
			r.resting = append(r.resting, own)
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
	return r.result.MinInterval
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
	last.isResting = t.err != nil && r.result.Err == nil
	if f.service.Node().SettingsOf(t.name()).ExpireAfter > 0 {
		interval = t.own.table.Every // Each sync of such a table is a write.
		last.isResting = true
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

// isAnyWanted reports whether a round should begin now, ahead of the schedule.
func (f *follower) isAnyWanted() bool {
	if time.Now().Before(f.earliest) {
		return false
	}
	for own, assigned := range f.roles() {
		if assigned != reading || !f.duty.covers(own) {
			continue
		}
		if last, isKnown := f.last[own]; !isKnown || f.isWanted(own, last) {
			return true
		}
	}
	return false
}

func (f *follower) isWanted(own *ownSource, last lastSync) bool {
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
