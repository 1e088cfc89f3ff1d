package sourcesync

// A copy of an SQL or LDAP table may answer in an outage only if it was right when the server failed. While syncs are stored, it is. While
// they cannot be, for example without a quorum, each node finds out by itself. It makes looks: syncs that store nothing (look.go). This
// file decides when, and reports their findings to package copylag.
//
// Invariant: all nodes together load the server as one reader does. A node cannot know which others are looking, so it assumes that all
// members are. With five members and a sync every 2 seconds, each looks every 10 seconds.
//
// Nobody looks if the reader merely cannot read the server. The other nodes then try to replace it (jobs.go).

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/source/internal/conn"
	"postraft/proxy/copylag"
)

// lookDelay is how long the syncs of a table cannot be stored before the first look. It covers an election and the restart of an agent.
const lookDelay = 30 * time.Second

// A looker makes this node's looks at the tables of one database. Only one goroutine uses it.
type looker struct {
	*Coordinator
	database *databaseReader
	tables   map[*trackedSource]*lookedAtTable
}

// A lookedAtTable is what a looker remembers of one table.
type lookedAtTable struct {
	src          *trackedSource
	nextLook     time.Time
	failingSince time.Time       // zero after a look that has worked
	lastFinding  copylag.Finding // of the last look that has worked
	draft        *draftCopy      // of a fallback copy; nil before the first look
}

// needsLook reports whether this node should compare a table with its server.
func (c *Coordinator) needsLook(src *trackedSource) bool {
	name := src.table.Table
	if !src.isInDatabase() || !c.syncer.isStandIn(src) || src.currentLogin() == "" {
		return false
	}
	shared := c.site.Load().sources[name]
	switch c.syncer.SyncState(name) {
	case copylag.Failing:
		return c.cannotStoreSyncs(shared)
	case copylag.Held:
		// A sync that holds entries does not count as applied, so only a look can show that the table has all other changes again.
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

// databasesToLookAt returns the databases with a table that needs looks. The names never leave the process.
func (c *Coordinator) databasesToLookAt() map[string]*databaseReader {
	databases := map[string]*databaseReader{}
	for _, src := range c.syncer.trackedSources() {
		if c.needsLook(src) {
			database := c.syncer.databases.of(src)
			databases[fmt.Sprint(database.readerKey)] = database
		}
	}
	return databases
}

// runLooker looks at the tables of a database until ctx ends. It keeps its connection, because a login has statements too.
func (c *Coordinator) runLooker(ctx context.Context, database *databaseReader) {
	var connections sync.WaitGroup
	defer connections.Wait()
	connections.Go(func() { database.reader.Pool.Run(ctx) })

	l := &looker{Coordinator: c, database: database, tables: map[*trackedSource]*lookedAtTable{}}
	for wait.Sleep(ctx, stepInterval) {
		l.updateTables()
		if due := l.dueTables(); len(due) > 0 {
			l.lookAt(ctx, due)
		}
	}
	for src := range l.tables {
		l.forget(src)
	}
}

// updateTables adds the tables that have begun to need looks, and forgets those that no longer do.
func (l *looker) updateTables() {
	// The nodes take turns, so that they neither query the server nor try a wrong password at the same moment.
	turn := max(slices.Index(l.site.Load().servers, l.node.ID()), 0)
	firstLook := time.Now().Add(lookDelay + time.Duration(turn)*trialSpacing)

	isNeeded := map[*trackedSource]bool{}
	for _, src := range l.syncer.trackedSources() {
		isNeeded[src] = src.readerKey() == l.database.readerKey && l.needsLook(src)
		if isNeeded[src] && l.tables[src] == nil {
			l.tables[src] = &lookedAtTable{src: src, nextLook: firstLook}
		}
	}
	for src := range l.tables {
		if !isNeeded[src] {
			l.forget(src)
		}
	}
}

func (l *looker) forget(src *trackedSource) {
	l.syncer.lags.StopLooking(src.table.Table)
	src.setRefusedLookLogin("")
	delete(l.tables, src)
}

// dueTables returns the tables for the next look. Those with the same source_interval are looked at together, as they are synchronized.
func (l *looker) dueTables() []*lookedAtTable {
	var due []*lookedAtTable
	now := time.Now()
	for _, table := range l.tables {
		if !now.Before(table.nextLook) {
			due = append(due, table)
		}
	}
	var joined []*lookedAtTable
	for _, table := range l.tables {
		if slices.Contains(due, table) || slices.ContainsFunc(due, table.sharesScheduleWith) {
			joined = append(joined, table)
		}
	}
	return joined
}

// sharesScheduleWith reports whether two tables are always looked at together. A table whose looks fail has its own, longer pauses.
func (t *lookedAtTable) sharesScheduleWith(other *lookedAtTable) bool {
	return t.src.table.hasIntervalOf(other.src.table) && t.failingSince.IsZero() && other.failingSince.IsZero()
}

// lookAt makes one look at some tables, reports its findings, and schedules the next.
func (l *looker) lookAt(ctx context.Context, due []*lookedAtTable) {
	members := max(len(l.site.Load().servers), 1)
	result := lookResult{began: time.Now()}
	isSkipped := l.isLoginRefusedToOthers(ctx, due[0].src)
	if !isSkipped {
		result = l.look(ctx, due, members)
	}
	if ctx.Err() != nil {
		return
	}

	refusedLogin := ""
	if errors.Is(result.round.Err, source.ErrLoginRefused) {
		refusedLogin = loginHint(l.digestKey(), l.database.login)
	}
	// A skipped look says nothing about the login, so an earlier refusal stands for as long as the pool pauses.
	keepsRefusal := isSkipped && time.Since(l.database.reader.Pool.LastRefusal()) < conn.RefusalPause
	for _, table := range due {
		name := table.src.table.Table
		look, hasWorked := result.looks[name]
		if hasWorked {
			l.syncer.lags.NoteLook(name, look)
			table.lastFinding = look.Finding
			table.failingSince = time.Time{}
		} else {
			l.syncer.lags.StopLooking(name)
			if table.failingSince.IsZero() {
				table.failingSince = result.began
			}
		}
		if !keepsRefusal {
			table.src.setRefusedLookLogin(refusedLogin)
		}
		table.nextLook = result.began.Add(time.Duration(members) * table.readersInterval(result))
	}
}

// readersInterval returns the time from the start of a look to the start of the next, if this node were the only one that looks.
func (t *lookedAtTable) readersInterval(result lookResult) time.Duration {
	took := time.Since(result.began)
	interval := t.src.table.Every
	switch {
	case !t.failingSince.IsZero():
		interval = min(retryPause(time.Since(t.failingSince)), interval)
	case t.src.table.IsAdaptive:
		interval = min(IntervalFor(result.round.Busy), interval)
	}
	return max(interval, fillCostFactor*took, result.round.MinInterval)
}

// isLoginRefusedToOthers reports whether the server has refused this node's login to so many other nodes that a further attempt might lock
// the account. The node's own pause after a refusal is kept by its pool.
func (l *looker) isLoginRefusedToOthers(ctx context.Context, src *trackedSource) bool {
	name := src.table.Table
	others := slices.DeleteFunc(slices.Clone(l.site.Load().sources[name].definers), func(d definer) bool { return !d.IsAlive || l.isSelf(d) })
	if len(others) < maxRefusedNodes {
		return false
	}
	var ids []string
	for _, other := range others {
		ids = append(ids, other.ID)
	}
	answers := l.askEach(ctx, ids, question{})

	hint := loginHint(l.digestKey(), l.database.login)
	refused := 0
	for _, other := range others {
		answered := answers[other.ID]
		if other.RefusedLogin == hint || answered != nil && answered.Progress[name].RefusedLookLogin == hint {
			refused++
		}
	}
	return refused >= maxRefusedNodes
}

func (o *trackedSource) setRefusedLookLogin(hint string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.progress.RefusedLookLogin = hint
}
