package sourcesync

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/ops/internal/support/task"
	"postraft/ops/tables"
)

const (
	// trialSpacing is the time between the first dry runs of two standbys. The first success usually ends the search, so sixty relays do
	// not query a struggling server at once.
	trialSpacing = time.Second

	// maxRefusedNodes is the number of nodes that try one login. The second finds out whether the server only refuses the reader's host.
	maxRefusedNodes = 2
)

// A duty is what this node does about one database, or about one source of another kind.
type duty struct {
	database *databaseReader // nil if source is set
	source   *ownSource
	role     role
}

type role int

const (
	reading role = iota + 1 // the node is the reader
	trying                  // the node is a standby, and the reader is in trouble or has replaced it
)

// roles returns the sources for which this node has a role. Without a leader that is none, because no sync could commit.
func (c *Coordinator) roles() map[*ownSource]role {
	roles := map[*ownSource]role{}
	if _, isSettled := c.settledLeader(); !isSettled {
		return roles
	}
	known := c.site.Load()
	for table, own := range c.syncer.ownSources() {
		shared := known.sources[table]
		isWanted := shared.assignment.Trouble != noTrouble || shared.assignment.Original == c.node.ID()
		switch {
		case c.syncer.earlier.leaderReads(table), own.isPending():
		case shared.assignment.Reader == c.node.ID():
			roles[own] = reading
		case isWanted && slices.ContainsFunc(shared.standbys(), c.isSelf) && !c.isRefusedElsewhere(shared, own):
			roles[own] = trying
		}
	}
	return roles
}

// isRefusedElsewhere reports whether the server has refused this node's login to enough other nodes. If all tried it, they would lock the
// account.
func (c *Coordinator) isRefusedElsewhere(shared sharedSource, own *ownSource) bool {
	hint := loginHint(c.digestKey(), own.currentLogin())
	refused := 0
	for _, d := range shared.definers {
		if d.IsAlive && !c.isSelf(d) && d.RefusedLogin == hint {
			refused++
		}
	}
	return refused >= maxRefusedNodes
}

// duties returns what this node should be doing. The names never leave the process.
func (c *Coordinator) duties() map[string]duty {
	c.syncer.databases.prune(c.syncer.ownSources())
	duties := map[string]duty{}
	for own, assigned := range c.roles() {
		if database := c.syncer.databases.of(own); database != nil {
			duties[fmt.Sprint("database ", assigned, " ", database.login)] = duty{database: database, role: assigned}
		} else {
			duties[own.table.Table] = duty{source: own, role: assigned}
		}
	}
	return duties
}

func (d duty) covers(own *ownSource) bool {
	if d.database == nil {
		return own == d.source
	}
	return own.isInDatabase() && own.currentLogin() == d.database.login
}

// sourcesOf returns the sources that a duty has now.
func (c *Coordinator) sourcesOf(ctx context.Context, d duty) []*ownSource {
	if d.database == nil {
		return []*ownSource{d.source}
	}
	return c.tablesOf(ctx, d.database, d.role)
}

func (c *Coordinator) isSelf(d definer) bool {
	return d.ID == c.node.ID()
}

// perform carries out a duty until ctx ends. Only a reader keeps its connection between two rounds.
func (c *Coordinator) perform(ctx context.Context, d duty) {
	switch {
	case d.role == trying:
		c.tryReading(ctx, d)
	case d.database != nil:
		var connections sync.WaitGroup
		defer connections.Wait()
		connections.Go(func() { d.database.reader.Pool.Run(ctx) })
		c.runRounds(ctx, d)
	case d.source.table.Source.IsRemote():
		c.followCluster(ctx, d.source)
	default:
		c.runRounds(ctx, d)
	}
}

// followCluster keeps a table equal to that of another cluster.
//
// A step may have waited in a buffer for any time, so only a new connection answers a request for a sync.
func (c *Coordinator) followCluster(ctx context.Context, own *ownSource) {
	c.waitReady(ctx)
	table := own.table.Table
	replicator := &replicator{syncer: c.syncer, service: c.service, table: own.table}
	replicator.run(ctx, func() stepReporter {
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
func (c *Coordinator) tryReading(ctx context.Context, d duty) {
	tried := map[*ownSource]bool{}
	defer func() {
		for own := range tried {
			own.forgetTrial()
		}
	}()

	start := time.Now()
	for ctx.Err() == nil {
		sources := c.sourcesOf(ctx, d)
		if len(sources) == 0 {
			task.Sleep(ctx, stepInterval)
			continue
		}
		turn, standbys := c.turnAmongStandbys(sources[0])
		if len(tried) == 0 && time.Since(start) < time.Duration(turn)*trialSpacing {
			task.Sleep(ctx, stepInterval)
			continue
		}
		for _, own := range sources {
			tried[own] = true
		}
		task.Sleep(ctx, time.Duration(standbys)*c.tryOnce(ctx, d, sources, start))
	}
}

// turnAmongStandbys returns the place of this node among those that try to read a source, and their number.
func (c *Coordinator) turnAmongStandbys(own *ownSource) (turn, standbys int) {
	shared := c.site.Load().sources[own.table.Table]
	if shared.assignment.Original == c.node.ID() {
		return 0, 1 // The original reader does not take turns, so that it gets its source back soon.
	}
	all := shared.standbys()
	return max(slices.IndexFunc(all, c.isSelf), 0), max(len(all), 1)
}

// tryOnce makes one dry run of some sources, which this node has been trying since a time. It returns the pause before the next.
func (c *Coordinator) tryOnce(ctx context.Context, d duty, sources []*ownSource, since time.Time) time.Duration {
	start := time.Now()
	r := &round{syncer: c.syncer, service: c.service, database: d.database}
	var attempts []attempt
	for _, own := range sources {
		r.tables = append(r.tables, newTableSync(own, tables.ImportOptions{DryRun: true}))
		attempts = append(attempts, own.begin(c.node.FSM().State().Index))
	}
	r.run(ctx)

	var pause time.Duration
	for i, t := range r.tables {
		if t.err == nil {
			t.err = t.result.Refusal
		}
		r.reportLogin(t)
		t.own.recordTrial(attempts[i], t.err)
		if interval := r.intervalFor(t, start, since); i == 0 || interval < pause {
			pause = interval
		}
	}
	return max(pause, minAdaptiveInterval/2)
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
			own.setLogin(own.table.Source.Login())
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
