package sourcesync

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/support/task"
	"postraft/ops/tables"
)

// trialSpacing is the time between the first dry runs of two standbys. The first success usually ends the search, so sixty relays do not
// query a struggling server at once.
const trialSpacing = time.Second

// A duty is what this node does about one of its sources.
type duty struct {
	source *ownSource
	role   role
}

type role int

const (
	reading role = iota + 1 // the node is the reader
	trying                  // the node is a standby, and the reader is in trouble or has replaced it
)

// duties returns what this node should be doing, by table. Without a leader that is nothing, because no sync could commit.
func (c *Coordinator) duties() map[string]duty {
	duties := map[string]duty{}
	if _, isSettled := c.settledLeader(); !isSettled {
		return duties
	}
	known := c.site.Load()
	for table, own := range c.syncer.ownSources() {
		shared := known.sources[table]
		isWanted := shared.assignment.Trouble != noTrouble || shared.assignment.Original == c.node.ID()
		switch {
		case c.syncer.earlier.leaderReads(table), own.report().isPending():
		case shared.assignment.Reader == c.node.ID():
			duties[table] = duty{source: own, role: reading}
		case isWanted && slices.ContainsFunc(shared.standbys(), c.isSelf):
			duties[table] = duty{source: own, role: trying}
		}
	}
	return duties
}

func (c *Coordinator) isSelf(d definer) bool {
	return d.ID == c.node.ID()
}

// perform carries out a duty until ctx ends.
func (c *Coordinator) perform(ctx context.Context, d duty) {
	var connections sync.WaitGroup
	defer connections.Wait()
	connections.Go(func() { d.source.pool.Run(ctx) })
	defer d.source.prober.Reset()

	switch {
	case d.role == trying:
		c.tryReading(ctx, d.source)
	case d.source.table.Source.IsRemote():
		c.followCluster(ctx, d.source)
	default:
		c.follow(ctx, d.source)
	}
}

// follow synchronizes a table on its schedule, and earlier when the table is stale for lack of a sync.
func (c *Coordinator) follow(ctx context.Context, own *ownSource) {
	c.waitReady(ctx)
	table := own.table.Table
	wasEarly := false
	for ctx.Err() == nil {
		began := own.begin(c.beginIndex(ctx, table))
		versions := c.importedVersions()
		result, err := c.syncer.syncHere(ctx, c.service, own, tables.ImportOptions{}, new(atomic.Int64))
		if ctx.Err() != nil {
			return
		}
		own.recordSync(began, result.Import, err)

		interval := own.intervalAfter(began, err)
		if c.service.Node().SettingsOf(table).ExpireAfter > 0 {
			interval = own.table.Every // Each sync of such a table is a write.
		}
		own.schedule(began.start, interval)

		// A node on a bad link can request one sync after another. So two early syncs keep the distance that the source can afford.
		ended := time.Now()
		earliest := ended
		if wasEarly {
			earliest = began.start.Add(IntervalFor(ended.Sub(began.start)))
		}
		wasEarly = pauseUntil(ctx, began.start.Add(interval), func() bool {
			isWanted := own.needsSync() || c.isRequested(table, began)
			if isWanted && time.Now().After(earliest) {
				return true
			}
			return err != nil && time.Since(ended) >= minAdaptiveInterval && c.mayRetry(own, err, versions)
		})
		own.expectSyncNow()
	}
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

// followCluster keeps a table equal to that of another cluster.
//
// A step may have waited in a buffer for any time, so only a new connection answers a request for a sync.
func (c *Coordinator) followCluster(ctx context.Context, own *ownSource) {
	c.waitReady(ctx)
	table := own.table.Table
	copier := &remoteCopier{syncer: c.syncer, service: c.service, table: own.table}
	copier.run(ctx, func() stepReporter {
		index := c.beginIndex(ctx, table)
		return func(outcome stepOutcome) (mayContinue bool) {
			began := own.begin(index)
			began.start = outcome.start
			own.recordStep(began, outcome)
			own.schedule(outcome.start, remoteInterval)
			return !c.isRequested(table, began)
		}
	})
}

// waitReady gives a node that is catching up a moment. If that is not enough, its sync fails, and a standby can take over.
func (c *Coordinator) waitReady(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, troubleDelay)
	defer cancel()
	c.node.WaitReady(ctx)
}

// tryReading makes dry runs, to find out whether this node could take over. All standbys together read as often as one reader.
func (c *Coordinator) tryReading(ctx context.Context, own *ownSource) {
	defer own.forgetTrial()
	shared := c.site.Load().sources[own.table.Table]
	standbys := shared.standbys()
	if shared.assignment.Original == c.node.ID() {
		// The original reader does not take turns, so that it gets its source back soon.
		standbys = slices.DeleteFunc(standbys, func(d definer) bool { return !c.isSelf(d) })
	}
	task.Sleep(ctx, time.Duration(slices.IndexFunc(standbys, c.isSelf))*trialSpacing)
	for ctx.Err() == nil {
		began := own.begin(c.node.FSM().State().Index)
		result, err := c.syncer.syncHere(ctx, c.service, own, tables.ImportOptions{DryRun: true}, new(atomic.Int64))
		if err == nil {
			err = result.Refusal
		}
		own.recordTrial(began, err)
		task.Sleep(ctx, time.Duration(max(1, len(standbys)))*own.intervalAfter(began, err))
	}
}

// watchDefinition keeps the digest of a source current, because its file may be edited at any time.
func (c *Coordinator) watchDefinition(ctx context.Context, own *ownSource) {
	for ctx.Err() == nil {
		key := c.digestKey()
		if key == "" {
			task.Sleep(ctx, stepInterval)
			continue
		}
		digest, err := runAbandonable(ctx, &c.syncer.reads, own.table.Table, func() (*string, error) {
			own.setDatabase(own.table.Source.Database())
			digest, err := digestOf(own.table, key)
			return &digest, err
		})
		switch {
		case ctx.Err() != nil:
		case err != nil:
			own.setDigest("", ClassifyError(err))
		default:
			own.setDigest(*digest, nil)
		}
		task.Sleep(ctx, c.syncer.compareInterval())
	}
}
