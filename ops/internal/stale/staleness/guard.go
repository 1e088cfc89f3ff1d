// Package staleness decides whether a table may lack recent changes, and keeps Postfix from rejecting a recipient because of that.
//
// Guard.Of is the one answer to the first question. It combines two causes: the node gets no changes from a leader, which affects
// all tables, or a source or watched file does not deliver, which affects one table on all nodes.
//
// Guard.CheckMiss applies the rule of package stale to Postfix's lookups. The rules are derived in the background (plans.go), so a
// lookup never waits for Postfix's files. status.go tells the operator.
package staleness

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/relay/mta"
	"postraft/ops/internal/support/task"
)

// stallLinger is the least time for which a table remains stale after its source has recovered. The news of a successful sync can
// reach a node before the entries do.
const stallLinger = 500 * time.Millisecond

// A Node is the part of *cluster.Node that a Guard needs.
type Node interface {
	FSM() *fsm.FSM
	Outage() (cluster.Outage, bool)
	CheckServing(table string) error
	CheckComplete() error
}

// A Policy is a value of the setting stale_recipients. It says what happens to unknown recipients while tables are stale.
type Policy string

// The policies.
const (
	Defer  Policy = "defer"
	Reject Policy = "reject"
)

// Config is the configuration of a Guard. All fields but IsRestart are required.
type Config struct {
	Node    Node
	Postfix *mta.Host

	// IsRestart says that the relay has had tables before this run of the agent, even if the node was reset since.
	IsRestart bool

	// Stalls returns the tables whose source or watched file does not deliver. It is called for each miss, so it must be cheap.
	Stalls func() []api.StaleTable

	// IsSynchronized reports whether a table has a source or a watched file on some node. It must not block.
	IsSynchronized func(table string) bool

	// Mirrors returns the raft table of each mirror on this host, by its type:path.
	Mirrors func() map[string]string

	// Policy returns the current setting.
	Policy func() Policy
}

// A Guard serves one node. It is safe for concurrent use.
type Guard struct {
	config       Config
	plans        atomic.Pointer[plans]
	recentStalls atomic.Pointer[[]api.StaleTable] // see stallLinger
	resync       resyncWindow
	prepareCh    chan prepareRequest
}

// New returns a Guard, which has no rules until Run is called.
func New(config Config) *Guard {
	g := &Guard{config: config, prepareCh: make(chan prepareRequest, maxPrepareRequests)}
	g.plans.Store(&plans{policy: config.Policy()})
	g.recentStalls.Store(new([]api.StaleTable))
	if config.IsRestart {
		g.resync.open()
	}
	return g
}

// Run keeps the Guard up to date until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	var planning sync.WaitGroup
	defer planning.Wait()
	planning.Go(func() { g.maintainPlans(ctx) })

	var previous []api.StaleTable
	task.Every(ctx, stallLinger, func() {
		current := g.config.Stalls()
		g.recentStalls.Store(new(slices.Concat(current, previous)))
		previous = current

		if _, isCutOff := g.outage(); !isCutOff {
			g.resync.closeIfDue()
		}
	})
}

// Of reports whether a raft table may lack recent changes, why, and since when.
func (g *Guard) Of(table string) (state api.StaleTable, isStale bool) {
	// The outage comes first, because such a node does not know the state of the sources either.
	if outage, isCutOff := g.outage(); isCutOff {
		return api.StaleTable{Table: table, Reason: outage.Reason, Since: outage.Since}, true
	}
	for _, stalls := range [][]api.StaleTable{g.config.Stalls(), *g.recentStalls.Load()} {
		for _, stall := range stalls {
			if stall.Table == table {
				return stall, true
			}
		}
	}
	return api.StaleTable{}, false
}

// outage returns the node's outage, and keeps the resync window open while there is one.
func (g *Guard) outage() (outage cluster.Outage, isCutOff bool) {
	outage, isCutOff = g.config.Node.Outage()
	if isCutOff {
		g.resync.open()
	}
	return outage, isCutOff
}

// firstStale is Of for the first stale one among some tables.
func (g *Guard) firstStale(tables []string) (state api.StaleTable, isStale bool) {
	for _, table := range tables {
		if state, isStale := g.Of(table); isStale {
			return state, true
		}
	}
	return api.StaleTable{}, false
}

func (g *Guard) areAllCurrent() bool {
	_, isCutOff := g.outage()
	return !isCutOff && !g.resync.isOpen() && len(g.config.Stalls()) == 0 && len(*g.recentStalls.Load()) == 0
}

// CheckMiss returns an error if Postfix must get RETRY instead of "not found". instance is the configuration directory of the Postfix
// that asks, or OwnSockets. CheckMiss does not block, and allocates nothing while all tables are current.
func (g *Guard) CheckMiss(instance string, miss stale.Miss) error {
	if g.areAllCurrent() {
		return nil
	}
	plan := g.plans.Load().of(instance)

	// A node that knows that the cluster continues without it answers "not found" only where the rule protects the recipients.
	if miss.RaftTable != "" && !plan.Covered[miss.RaftTable] {
		if err := g.config.Node.CheckComplete(); err != nil {
			return err
		}
	}

	dependsOn := plan.Rule.Rejects(miss, g.config.Node.FSM().State())
	if state, isStale := g.firstStale(dependsOn); isStale {
		return fmt.Errorf("%s; %w", state, stale.ErrUnknownRecipient)
	}
	return g.checkResync(dependsOn)
}
