package sourcesync

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/tables"
)

const (
	// trialSpacing is the time between the first dry runs of two standbys. The first success usually ends the search, so sixty relays do
	// not query a struggling server at once.
	trialSpacing = time.Second

	// maxRefusedNodes is the number of nodes that try one login. The second finds out whether the server only refuses the reader's host.
	maxRefusedNodes = 2
)

// A syncJob is what this node does about one database, or about one source of another kind.
type syncJob struct {
	database *databaseReader // nil if source is set
	source   *trackedSource
	role     role
}

type role int

const (
	reading role = iota + 1 // the node is the reader
	trying                  // the node is a standby, and the reader is in trouble or has replaced it
)

// rolesBySource returns the sources for which this node has a role. Without a leader that is none, because no sync could commit.
func (c *Coordinator) rolesBySource() map[*trackedSource]role {
	roles := map[*trackedSource]role{}
	if _, isKnown := c.board.Leader(); !isKnown {
		return roles // The board may still lack the current assignments.
	}
	known := c.site.Load()
	for table, src := range c.syncer.trackedSources() {
		shared := known.sources[table]
		isWanted := shared.assignment.Trouble != noTrouble || shared.assignment.Original == c.node.ID()
		switch {
		case src.isPending():
		case shared.assignment.Reader == c.node.ID():
			roles[src] = reading
		case isWanted && slices.ContainsFunc(shared.standbys(), c.isSelf) && !c.isRefusedElsewhere(shared, src):
			roles[src] = trying
		}
	}
	return roles
}

// isRefusedElsewhere reports whether the server has refused this node's login to enough other nodes. If all tried it, they would lock the
// account.
func (c *Coordinator) isRefusedElsewhere(shared sharedSource, src *trackedSource) bool {
	hint := loginHint(c.digestKey(), src.currentLogin())
	refused := 0
	for _, d := range shared.definers {
		if d.IsAlive && !c.isSelf(d) && d.RefusedLogin == hint {
			refused++
		}
	}
	return refused >= maxRefusedNodes
}

// syncJobs returns what this node should be doing. The names never leave the process.
func (c *Coordinator) syncJobs() map[string]syncJob {
	c.syncer.databases.prune(c.syncer.trackedSources())
	jobs := map[string]syncJob{}
	for src, assigned := range c.rolesBySource() {
		if database := c.syncer.databases.of(src); database != nil {
			jobs[fmt.Sprint("database ", assigned, database.readerKey)] = syncJob{database: database, role: assigned}
		} else {
			jobs[src.table.Table] = syncJob{source: src, role: assigned}
		}
	}
	return jobs
}

func (job syncJob) covers(src *trackedSource) bool {
	if job.database == nil {
		return src == job.source
	}
	return src.isInDatabase() && src.readerKey() == job.database.readerKey
}

// sourcesOf returns the sources of a job, together with those in the other lane of its database.
func (c *Coordinator) sourcesOf(ctx context.Context, job syncJob) []*trackedSource {
	if job.database == nil {
		return []*trackedSource{job.source}
	}
	return c.tablesOf(ctx, job.database, job.role)
}

func (c *Coordinator) isSelf(d definer) bool {
	return d.ID == c.node.ID()
}

// perform carries out a job until ctx ends. Only a reader keeps its connection between two batches.
func (c *Coordinator) perform(ctx context.Context, job syncJob) {
	switch {
	case job.role == trying:
		c.tryReading(ctx, job)
	case job.database != nil:
		var connections sync.WaitGroup
		defer connections.Wait()
		connections.Go(func() { job.database.reader.Pool.Run(ctx) })
		c.runBatches(ctx, job)
	case job.source.table.Source.IsRemote():
		c.followCluster(ctx, job.source)
	default:
		c.runBatches(ctx, job)
	}
}

// followCluster keeps a table equal to that of another cluster.
//
// A step may have waited in a buffer for any time, so only a new connection answers a request for a sync.
func (c *Coordinator) followCluster(ctx context.Context, src *trackedSource) {
	c.waitReady(ctx)
	table := src.table.Table
	replicator := &replicator{syncer: c.syncer, service: c.service, table: src.table}
	replicator.run(ctx, func() stepReporter {
		index := c.beginIndex(ctx, table)
		return func(outcome stepOutcome) (mayContinue bool) {
			began := src.begin(index)
			began.at = outcome.start
			src.recordStep(began, outcome)
			src.schedule(outcome.start, remoteInterval)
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
func (c *Coordinator) tryReading(ctx context.Context, job syncJob) {
	tried := map[*trackedSource]bool{}
	defer func() {
		for src := range tried {
			src.forgetTrial()
		}
	}()

	start := time.Now()
	for ctx.Err() == nil {
		sources := slices.DeleteFunc(c.sourcesOf(ctx, job), func(src *trackedSource) bool { return !job.covers(src) })
		if len(sources) == 0 {
			wait.Sleep(ctx, stepInterval)
			continue
		}
		turn, standbys := c.turnAmongStandbys(sources[0])
		if len(tried) == 0 && time.Since(start) < time.Duration(turn)*trialSpacing {
			wait.Sleep(ctx, stepInterval)
			continue
		}
		for _, src := range sources {
			tried[src] = true
		}
		wait.Sleep(ctx, time.Duration(standbys)*c.tryOnce(ctx, job, sources, start))
	}
}

// turnAmongStandbys returns the place of this node among those that try to read a source, and their number.
func (c *Coordinator) turnAmongStandbys(src *trackedSource) (turn, standbys int) {
	shared := c.site.Load().sources[src.table.Table]
	if shared.assignment.Original == c.node.ID() {
		return 0, 1 // The original reader does not take turns, so that it gets its source back soon.
	}
	all := shared.standbys()
	return max(slices.IndexFunc(all, c.isSelf), 0), max(len(all), 1)
}

// tryOnce makes one dry run of some sources, which this node has been trying since a time. It returns the pause before the next.
func (c *Coordinator) tryOnce(ctx context.Context, job syncJob, sources []*trackedSource, since time.Time) time.Duration {
	start := time.Now()
	b := &batch{syncer: c.syncer, service: c.service, database: job.database}
	var starts []syncStart
	for _, src := range sources {
		b.tables = append(b.tables, newTableSync(src, tables.ImportOptions{DryRun: true}))
		starts = append(starts, src.begin(c.node.FSM().State().Index))
	}
	b.run(ctx)

	var pause time.Duration
	for i, t := range b.tables {
		if t.err == nil {
			t.err = t.result.Refusal
		}
		b.reportLogin(t)
		if t.err == nil {
			b.rememberTrial(t)
		}
		t.src.recordTrial(starts[i], t.err, b.deniedLogin(t))
		if interval := b.intervalFor(t, start, since); i == 0 || interval < pause {
			pause = interval
		}
	}
	return max(pause, minAdaptiveInterval/2)
}

// watchDefinition keeps the digest of a source current, because its file may be edited at any time.
func (c *Coordinator) watchDefinition(ctx context.Context, src *trackedSource) {
	var latest parsedDefinition
	for ctx.Err() == nil {
		key := c.digestKey()
		if key == "" {
			wait.Sleep(ctx, stepInterval)
			continue
		}
		previous := latest // An abandoned call may still read this later.
		parsed, err := runAbandonable(ctx, &c.syncer.reads, src.table.Table, func() (*parsedDefinition, error) {
			return src.parseDefinition(key, previous)
		})
		switch {
		case ctx.Err() != nil:
		case err != nil:
			latest = parsedDefinition{}
			src.setDigest("", ClassifyError(err))
		default:
			latest = *parsed
			src.setDigest(parsed.digest, nil)
		}
		wait.Sleep(ctx, c.syncer.config.CompareEvery)
	}
}
