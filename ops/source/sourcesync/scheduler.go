package sourcesync

// This file decides when a batch begins, and which tables it has. A table is outdated until its next sync, but each sync loads the server,
// and too many failed logins lock the account.
//
//  1. Each sync of a table sets the time of its next one (interval.go).
//  2. A batch begins when the first table is due. It includes the other tables with the same source_interval, so that they show the same
//     moment of the database. The exception is a table with a schedule of its own, which neither joins others nor is joined by them.
//  3. A batch begins early if a table is urgent. That means that a sync right now may end its staleness, for example after its query has
//     been corrected. This matters because Postfix defers unknown recipients while a table is stale.
//
// Invariant: an urgent table never makes a batch begin sooner than the limits of the database account allow.
//
// Each table is known by its source (trackedSource). A source that is a command is scheduled as a database with one table.

import (
	"context"
	"maps"
	"slices"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/tables"
)

// A scheduler runs the batches of one database or command. Only one goroutine uses it.
type scheduler struct {
	*Coordinator
	job syncJob // names the database or command

	lastSyncs map[*trackedSource]lastSync // has the tables whose syncs it has begun
}

// A lastSync is what a scheduler remembers of the last sync of a table. The zero value means that there has been none.
type lastSync struct {
	start   syncStart // when, at which raft index, and with which definition of the source
	ended   time.Time
	nextDue time.Time

	err          error
	failingSince time.Time         // zero after a success
	versions     map[string]uint64 // the importedVersions when the sync began

	// hasOwnSchedule is set for a table that should not be read in every batch: its query fails while the database works, or its entries
	// expire, so that each sync is a write.
	hasOwnSchedule bool
}

// A batchCause says why a batch begins.
type batchCause int

const (
	onSchedule batchCause = iota // a table is due
	early                        // a table is urgent
)

// runBatches synchronizes the tables of a database or command until ctx ends.
func (c *Coordinator) runBatches(ctx context.Context, job syncJob) {
	c.waitReady(ctx)
	s := &scheduler{Coordinator: c, job: job, lastSyncs: map[*trackedSource]lastSync{}}
	cause := onSchedule
	for ctx.Err() == nil {
		start := time.Now()
		spacing := s.runBatch(ctx, cause)
		if cause == early {
			// A node on a bad link can make tables urgent again and again. So after an early batch, the next keeps the usual distance.
			spacing = max(spacing, IntervalFor(time.Since(start)))
		}
		cause = s.awaitNextBatch(ctx, start.Add(spacing))
	}
}

// runBatch runs one batch, and schedules the next sync of its tables. It returns how soon after its start the limits of the database
// account allow another batch.
func (s *scheduler) runBatch(ctx context.Context, cause batchCause) (minInterval time.Duration) {
	b := s.beginBatch(ctx)
	if len(b.tables) == 0 {
		return 0
	}
	if cause == early {
		b.effort = source.AllTables // A table counts as current after this batch, so the batch must not leave out the large tables.
	}

	versions := s.importedVersions()
	b.run(ctx)
	if ctx.Err() != nil {
		return 0
	}
	for _, t := range b.tables {
		if t.isTooSlow {
			continue // The slow lane repeats its sync, and reports the outcome.
		}
		b.report(t, s.lastSyncs[t.src].start)
		s.scheduleNextSync(b, t, versions)
	}
	return b.readResult.MinInterval
}

// beginBatch returns a batch with the tables that take part, and records that their syncs have begun. It forgets the tables that this
// scheduler no longer has.
func (s *scheduler) beginBatch(ctx context.Context) *batch {
	all := s.sourcesOf(ctx, s.job)
	own := slices.DeleteFunc(slices.Clone(all), func(src *trackedSource) bool { return !s.job.covers(src) })
	maps.DeleteFunc(s.lastSyncs, func(src *trackedSource, _ lastSync) bool { return !slices.Contains(own, src) })
	chosen := s.chooseTables(own)

	b := &batch{syncer: s.syncer, service: s.service, database: s.job.database}
	for _, src := range all {
		if !slices.Contains(chosen, src) {
			b.skipped = append(b.skipped, src)
			continue
		}
		last := s.lastSyncs[src]
		if !last.ended.IsZero() {
			src.expectSyncNow() // The sync counts as overdue from its real start, which may be earlier than planned.
		}
		last.start = src.begin(s.beginIndex(ctx, src.table.Table))
		s.lastSyncs[src] = last
		b.tables = append(b.tables, newTableSync(src, tables.ImportOptions{}))
	}
	return b
}

// chooseTables returns those of the scheduler's tables that the next batch has.
func (s *scheduler) chooseTables(own []*trackedSource) []*trackedSource {
	due := slices.DeleteFunc(slices.Clone(own), func(src *trackedSource) bool { return !s.isDue(src) })
	if len(due) == 0 {
		return nil
	}
	if s.job.database != nil && s.job.database.lane == slowLane {
		longestDue := slices.MinFunc(due, func(x, y *trackedSource) int { return s.lastSyncs[x].nextDue.Compare(s.lastSyncs[y].nextDue) })
		return []*trackedSource{longestDue}
	}

	return slices.DeleteFunc(slices.Clone(own), func(src *trackedSource) bool {
		joinsDueTable := slices.ContainsFunc(due, func(other *trackedSource) bool { return s.shareSchedule(src, other) })
		return !joinsDueTable && !slices.Contains(due, src)
	})
}

// isDue reports whether a table needs a sync now. One that has had none yet does.
func (s *scheduler) isDue(src *trackedSource) bool {
	last := s.lastSyncs[src]
	return !time.Now().Before(last.nextDue) || s.isUrgent(src, last)
}

// shareSchedule reports whether two tables are always synchronized together.
func (s *scheduler) shareSchedule(a, b *trackedSource) bool {
	return a.table.hasIntervalOf(b.table) && !s.lastSyncs[a].hasOwnSchedule && !s.lastSyncs[b].hasOwnSchedule
}

// scheduleNextSync records how the sync of a table has ended, and when the next one is due.
func (s *scheduler) scheduleNextSync(b *batch, t *tableSync, versions map[string]uint64) {
	last := s.lastSyncs[t.src]
	last.ended = time.Now()
	last.err = t.err
	last.versions = versions
	if t.err == nil {
		last.failingSince = time.Time{}
	} else if last.failingSince.IsZero() {
		last.failingSince = last.ended
	}

	failsAlone := t.err != nil && b.readResult.Err == nil && !t.holdsOnlyDeletions()
	hasExpiringEntries := s.service.Node().SettingsOf(t.name()).ExpireAfter > 0
	last.hasOwnSchedule = failsAlone || hasExpiringEntries

	interval := b.intervalFor(t, last.start.at, last.failingSince)
	if hasExpiringEntries && t.err == nil {
		interval = t.src.table.Every // This is the longest interval that the operator allows.
	}
	last.nextDue = last.start.at.Add(interval)
	t.src.schedule(last.start.at, interval)
	s.lastSyncs[t.src] = last
}

// awaitNextBatch waits until a table is due or urgent, or until ctx ends. An urgent table does not count before earliest.
func (s *scheduler) awaitNextBatch(ctx context.Context, earliest time.Time) batchCause {
	firstDue := time.Now().Add(DefaultInterval)
	for _, last := range s.lastSyncs {
		if last.nextDue.Before(firstDue) {
			firstDue = last.nextDue
		}
	}

	ctx, cancel := context.WithDeadline(ctx, firstDue)
	defer cancel()
	for {
		wait.Sleep(ctx, stepInterval)
		if ctx.Err() != nil {
			return onSchedule
		}
		if !time.Now().Before(earliest) && s.isAnyUrgent() {
			return early
		}
	}
}

// isAnyUrgent reports whether one of the scheduler's tables is urgent, or has been added since the last batch.
func (s *scheduler) isAnyUrgent() bool {
	for src, nodeRole := range s.rolesBySource() {
		if nodeRole != reading || !s.job.covers(src) {
			continue
		}
		last, isKnown := s.lastSyncs[src]
		if !isKnown || s.isUrgent(src, last) {
			return true
		}
	}
	return false
}

// isUrgent reports whether a table should be synchronized before it is due.
func (s *scheduler) isUrgent(src *trackedSource, last lastSync) bool {
	if src.needsSync() || src.hasNewDefinition(last.start) {
		return true // What the last sync has found out no longer applies.
	}
	if s.isRequested(src.table.Table, last.start) {
		return true
	}
	if last.err == nil && src.copyProgress.isUrgent() {
		return true // A relay has seen the server contradict the copy.
	}
	mayRetry := last.err != nil && time.Since(last.ended) >= minAdaptiveInterval
	return mayRetry && s.mayHaveRecovered(src, last)
}

// mayHaveRecovered reports whether the cause of a failed sync may be gone, so that the pause after it should end.
func (s *scheduler) mayHaveRecovered(src *trackedSource, failed lastSync) bool {
	// A failed sync leaves the table stale, so Postfix defers unknown recipients, and a long pause bounces no mail. Once a manual sync has
	// cleared the failure, Postfix rejects them again, so new mailboxes must be read promptly.
	isFailureCleared := !src.hasFailed()
	if isFailureCleared {
		return true
	}
	// Entries can be refused for what another table lacks, as is an alias to a missing mailbox. That table may have been imported since.
	wasRefusedByCheck := api.Classify(failed.err).Reason == api.ReasonProblems
	return wasRefusedByCheck && !maps.Equal(s.importedVersions(), failed.versions)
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
