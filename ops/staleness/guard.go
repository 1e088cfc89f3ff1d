// Package staleness decides whether a table may lack recent changes, and keeps Postfix from rejecting a recipient because of that.
//
// This package and its siblings use four terms:
//
//   - A table is stale while it may lack recent changes, for example because the node has lost contact with the leader. Otherwise it is
//     current.
//   - The rule says which misses to answer with RETRY while a table is stale, such as that of @example.com in virtual_mailbox_maps.
//   - A gap is a case that the rule does not protect, such as a relay_recipient_maps whose last table postraft does not serve.
//   - A forecast is the result of tracing invented recipients under the rule: the tables that defer them, and the gaps.
//
// Guard.Of says whether a table is stale. It is current only if the leader has proved that this node has the cluster's changes
// (cluster.Outage), and its source or watched file, if any, has delivered since the last interruption (package sourcesync). No timer makes
// a table current. But while Postfix gets the answers for a table from an SQL or LDAP server, its staleness has no effect.
//
// Guard.MayHaveMissedDomain answers the defer lookup, which keeps Postfix from rejecting a new domain (domains.go).
//
// Guard.CheckMiss applies the rule to Postfix's lookups. The rules are derived in the background (plans.go), so a lookup never waits for
// Postfix's files. status.go tells the operator.
package staleness

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness/forecast"
	"postraft/ops/staleness/newdomains"
)

// outageWarningDelay is how long an outage is transient. A start, a slow election or a large import is usually over by then.
const outageWarningDelay = 5 * time.Second

// A Node is the part of *cluster.Node that a Guard needs.
type Node interface {
	FSM() *fsm.FSM
	Outage() (cluster.Outage, bool)
	CheckServing(table string) error
	CheckServingStale(table string) error
	CheckComplete() error
	WatchedFiles() []cluster.WatchedFile
}

// A Policy is a value of the setting stale_recipients. It says what happens to unknown recipients while tables are stale.
type Policy string

// The policies.
const (
	Defer  Policy = "defer"
	Reject Policy = "reject"
)

// Config is the configuration of a Guard. All fields are required, except those that may be nil.
type Config struct {
	Node    Node
	Postfix *mta.Host

	// StaleImports returns the tables that may lack changes of their source or watched file. Each miss calls it, so it must be cheap.
	StaleImports func() []api.StaleTable

	// EditedTables returns the tables that are about to get an edit of their migrated file. It must be cheap too, and may be nil.
	EditedTables func() []api.StaleTable

	// Mirrors returns the raft table of each mirror on this host, by its type:path.
	Mirrors func() map[string]string

	// Fallbacks returns the fallback copies of this host. It may be nil.
	Fallbacks func() fallback.Copies

	// StaleForPostfix is fallbacks.Keeper.StaleForPostfix. It may be nil.
	StaleForPostfix func(lagging []api.StaleTable) []api.StaleTable

	// IsLoginRefused reports whether a database refuses Postfix's login, which defers mail for known recipients too. It may be nil.
	IsLoginRefused func() bool

	// Policy returns the current setting.
	Policy func() Policy

	// PreviousRun may be zero.
	PreviousRun PreviousRun
}

// A Guard serves one node. It is safe for concurrent use.
type Guard struct {
	config    Config
	plans     atomic.Pointer[plans]
	searches  openSearches
	targets   instanceCache[stale.Targets]
	forecasts instanceCache[forecast.Forecast]
	prepareCh chan prepareRequest

	newDomains   atomic.Pointer[newdomains.Tracker] // nil until UpdateNewDomains has begun to track them
	knownToSMTPD atomic.Pointer[newdomains.Lists]   // never nil; see restarts.go
}

// New returns a Guard, which has no rules until Run is called.
func New(config Config) *Guard {
	if config.EditedTables == nil {
		config.EditedTables = func() []api.StaleTable { return nil }
	}
	g := &Guard{config: config, prepareCh: make(chan prepareRequest, maxPrepareRequests)}
	g.plans.Store(&plans{policy: config.Policy()})
	g.SetListsKnownToSMTPD(nil)
	return g
}

// Of reports whether a raft table may lack recent changes, why, and since when.
func (g *Guard) Of(table string) (state api.StaleTable, isStale bool) {
	if state, isStale := g.causeOf(table); isStale {
		return state, true
	}
	return g.searches.staleness(table)
}

// causeOf is Of without regard to the searches that Postfix has begun.
func (g *Guard) causeOf(table string) (state api.StaleTable, isStale bool) {
	// The outage comes first, because such a node does not know the state of the sources either.
	if outage, isCutOff := g.config.Node.Outage(); isCutOff {
		isTransient := time.Since(outage.Since) < outageWarningDelay
		return api.StaleTable{Table: table, Reason: outage.Reason, Since: outage.Since, Transient: isTransient}, true
	}
	if state, isStale := findTable(g.config.StaleImports(), table); isStale {
		return state, true
	}
	return findTable(g.config.EditedTables(), table)
}

func findTable(states []api.StaleTable, table string) (state api.StaleTable, isFound bool) {
	i := slices.IndexFunc(states, func(state api.StaleTable) bool { return state.Table == table })
	if i < 0 {
		return api.StaleTable{}, false
	}
	return states[i], true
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
	_, isCutOff := g.config.Node.Outage()
	return !isCutOff && len(g.config.StaleImports()) == 0 && len(g.config.EditedTables()) == 0 && g.searches.isEmpty()
}

// CheckMiss returns an error if Postfix must get RETRY instead of "not found". instance is the configuration directory of the Postfix
// that asks, or OwnSockets. CheckMiss allocates nothing while all tables are current. It waits for no disk or network outside
// miss.IsInOriginal, but the first unknown recipient after a change of stale aliases has it read all of them.
func (g *Guard) CheckMiss(instance string, miss stale.Miss) error {
	if g.areAllCurrent() {
		return nil
	}
	current := g.plans.Load()
	plan := current.findOrEmpty(instance)

	isFromServer := miss.IsAnsweredByServer != nil && miss.IsAnsweredByServer(miss.RaftTable)
	if miss.RaftTable != "" && !isFromServer {
		// The rule cannot tell whether a miss is harmless in a table whose uses it does not know.
		if !plan.Covered[miss.RaftTable] {
			if err := g.checkComplete(miss.RaftTable); err != nil {
				return err
			}
		}
		if state, isStale := g.causeOf(miss.RaftTable); isStale {
			g.searches.add(state)
			if current.byDir == nil {
				return fmt.Errorf("%s; the agent has yet to read main.cf: %w", state, dict.ErrRetry)
			}
		}
	}

	dependsOn := g.decisiveTables(current, instance, miss)
	if state, isStale := g.firstStale(dependsOn); isStale {
		return fmt.Errorf("%s; %w", state, stale.ErrUnknownRecipient)
	}
	return nil
}

// decisiveTables returns the raft tables in which a new entry would keep a miss from rejecting or bouncing mail.
func (g *Guard) decisiveTables(current *plans, instance string, miss stale.Miss) []string {
	plan := current.findOrEmpty(instance)
	tables := g.config.Node.FSM().State()
	return plan.Rule.RejectsOrBounces(miss, current.fallbacks.Resolving(tables), func() stale.Targets {
		return g.targets.get(current.setups[current.dirOf(instance)], plan, tables, func() stale.Targets { return plan.Rule.Targets(tables) })
	})
}

// checkComplete returns an error unless the node would tell any other reader that a key is missing.
func (g *Guard) checkComplete(table string) error {
	if err := g.config.Node.CheckServing(table); err != nil {
		return err
	}
	return g.config.Node.CheckComplete()
}
