package sourcesync

// The node that reads a database synchronizes all its tables together, in a round (round.go). This file decides when a round begins. A new
// mailbox gets no mail until the next round, but each round loads the server, and too many failed logins lock the account.
//
//  1. Each sync of a table sets the time of its next one (interval.go).
//  2. A round begins when the first table is due. It includes the other tables too, so that all show the same moment of the database. The
//     exception is a table with a schedule of its own, which waits until it is due itself.
//  3. A round begins early if a table is urgent. That means that a sync right now may end its staleness, for example after its query has
//     been corrected. This matters because Postfix defers unknown recipients while a table is stale.
//
// Invariant: an urgent table never makes a round begin sooner than the limits of the database account allow.
//
// A source that is a command is scheduled in the same way, as a database with one table.

import (
	"context"
	"maps"
	"time"

	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/internal/support/task"
	"postraft/ops/tables"
)

// A scheduler runs the rounds of one database or command. Only one goroutine uses it.
type scheduler struct {
	*Coordinator
	duty duty // says which database or command

	lastSyncs      map[*ownSource]lastSync // has the tables that the last round has included or skipped
	earlyNotBefore time.Time               // no round may begin early before this time
}

// A lastSync is what a scheduler remembers of the last sync of a table. The zero value means that there has been none.
type lastSync struct {
	began   attempt // when, at which raft index, and with which definition of the source
	ended   time.Time
	nextDue time.Time

	err          error
	failingSince time.Time         // zero after a success
	versions     map[string]uint64 // the importedVersions when the sync began

	// hasOwnSchedule is set for a table that should not be read in every round: its query fails while the database works, or its entries
	// expire, so that each sync is a write.
	hasOwnSchedule bool
}

// A startKind says why a round begins.
type startKind int

const (
	onSchedule startKind = iota // a table is due
	early                       // a table is urgent
)

// runRounds synchronizes the tables of a database or command until ctx ends.
func (c *Coordinator) runRounds(ctx context.Context, d duty) {
	c.waitReady(ctx)
	s := &scheduler{Coordinator: c, duty: d}
	kind := onSchedule
	for ctx.Err() == nil {
		start := time.Now()
		spacing := s.runRound(ctx, kind)
		if kind == early {
			// A node on a bad link can make tables urgent again and again. So after an early round, the next keeps the usual distance.
			spacing = max(spacing, IntervalFor(time.Since(start)))
		}
		s.earlyNotBefore = start.Add(spacing)
		kind = s.awaitNextRound(ctx)
	}
}

// runRound runs one round, and schedules the next sync of its tables. It returns how soon after its start the limits of the database
// account allow another round.
func (s *scheduler) runRound(ctx context.Context, kind startKind) (minInterval time.Duration) {
	r := s.beginRound(ctx)
	if len(r.tables) == 0 {
		return 0
	}
	if kind == early {
		r.effort = source.AllTables // A table counts as current after this round, so the round must not leave out the large tables.
	}

	versions := s.importedVersions()
	r.run(ctx)
	if ctx.Err() != nil {
		return 0
	}
	for _, t := range r.tables {
		r.report(t, s.lastSyncs[t.own].began)
		s.scheduleNextSync(r, t, versions)
	}
	return r.readResult.MinInterval
}

// beginRound returns a round with the tables that take part, and records that their syncs have begun. It forgets the tables that this node
// no longer reads.
func (s *scheduler) beginRound(ctx context.Context) *round {
	r := &round{syncer: s.syncer, service: s.service, database: s.duty.database}
	previous := s.lastSyncs
	s.lastSyncs = map[*ownSource]lastSync{}
	for _, own := range s.sourcesOf(ctx, s.duty) {
		last := previous[own]
		isSkipped := last.hasOwnSchedule && time.Now().Before(last.nextDue) && !s.isUrgent(own, last)
		if isSkipped {
			r.skipped = append(r.skipped, own)
		} else {
			if !last.ended.IsZero() {
				own.expectSyncNow() // The sync counts as overdue from its real start, which may be earlier than planned.
			}
			last.began = own.begin(s.beginIndex(ctx, own.table.Table))
			r.tables = append(r.tables, newTableSync(own, tables.ImportOptions{}))
		}
		s.lastSyncs[own] = last
	}
	return r
}

// scheduleNextSync records how the sync of a table has ended, and when the next one is due.
func (s *scheduler) scheduleNextSync(r *round, t *tableSync, versions map[string]uint64) {
	last := s.lastSyncs[t.own]
	last.ended = time.Now()
	last.err = t.err
	last.versions = versions
	if t.err == nil {
		last.failingSince = time.Time{}
	} else if last.failingSince.IsZero() {
		last.failingSince = last.ended
	}

	failsAlone := t.err != nil && r.readResult.Err == nil
	hasExpiringEntries := s.service.Node().SettingsOf(t.name()).ExpireAfter > 0
	last.hasOwnSchedule = failsAlone || hasExpiringEntries

	interval := r.intervalFor(t, last.began.start, last.failingSince)
	if hasExpiringEntries {
		interval = t.own.table.Every // This is the longest interval that the operator allows.
	}
	last.nextDue = last.began.start.Add(interval)
	t.own.schedule(last.began.start, interval)
	s.lastSyncs[t.own] = last
}

// awaitNextRound waits until a table is due or urgent, or until ctx ends.
func (s *scheduler) awaitNextRound(ctx context.Context) startKind {
	firstDue := time.Now().Add(DefaultInterval)
	for _, last := range s.lastSyncs {
		if last.nextDue.Before(firstDue) {
			firstDue = last.nextDue
		}
	}

	ctx, cancel := context.WithDeadline(ctx, firstDue)
	defer cancel()
	for {
		task.Sleep(ctx, stepInterval)
		if ctx.Err() != nil {
			return onSchedule
		}
		if !time.Now().Before(s.earlyNotBefore) && s.isAnyUrgent() {
			return early
		}
	}
}

// isAnyUrgent reports whether one of the scheduler's tables is urgent, or has been added since the last round.
func (s *scheduler) isAnyUrgent() bool {
	for own, assigned := range s.roles() {
		if assigned != reading || !s.duty.covers(own) {
			continue
		}
		last, isKnown := s.lastSyncs[own]
		if !isKnown || s.isUrgent(own, last) {
			return true
		}
	}
	return false
}

// isUrgent reports whether a table should be synchronized before it is due.
func (s *scheduler) isUrgent(own *ownSource, last lastSync) bool {
	if own.needsSync() || own.hasNewDefinition(last.began) {
		return true // What the last sync has found out no longer applies.
	}
	if s.isRequested(own.table.Table, last.began) {
		return true
	}
	mayRetry := last.err != nil && time.Since(last.ended) >= minAdaptiveInterval
	return mayRetry && s.mayHaveRecovered(own, last)
}

// mayHaveRecovered reports whether the cause of a failed sync may be gone, so that the pause after it should end.
func (s *scheduler) mayHaveRecovered(own *ownSource, failed lastSync) bool {
	// The pause can be long, which is safe only while the table is stale. A successful "postraft source sync" has made it current.
	if !own.hasFailed() {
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
