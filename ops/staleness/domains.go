package staleness

// This file answers the defer lookup (package stale) while the agent runs, and keeps the record of new domains that it needs.

import (
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/staleness/newdomains"
)

// A PreviousRun is what the agent knew about new domains when it last stopped. Its zero value is that of a first start.
type PreviousRun struct {
	NewDomains stale.NewDomains
	Index      uint64 // of the last log entry that its tables had
}

// MayHaveMissedDomain implements proxy.DomainChecker.
func (g *Guard) MayHaveMissedDomain(instance string, recipient []byte, servers stale.DomainServers) bool {
	current := g.plans.Load()
	if current.policy == Reject {
		return false
	}
	plan := current.find(instance)
	if plan == nil {
		return !g.areAllCurrent() // Any table may be a list of domains.
	}
	tables := current.fallbacks.Resolving(g.config.Node.FSM().State())
	return plan.Rule.MayHaveMissedDomain(recipient, tables, domainHistory{guard: g}, servers)
}

// domainHistory implements stale.DomainHistory.
type domainHistory struct {
	guard *Guard
}

func (h domainHistory) IsStale(raftTable string) bool {
	_, isStale := h.guard.Of(raftTable)
	return isStale
}

func (h domainHistory) IsNew(raftTable string, domain []byte) bool {
	if tracker := h.guard.newDomains.Load(); tracker != nil {
		return tracker.IsNew(raftTable, domain)
	}
	// Until the tracker has begun, any domain may be new in a list that has changed since the previous run.
	previous := h.guard.config.PreviousRun
	table, exists := h.guard.config.Node.FSM().State().Table(raftTable)
	hasChanged := exists && previous.Index > 0 && table.Version > previous.Index
	return hasChanged || previous.NewDomains.Has(raftTable, domain)
}

// UpdateNewDomains records the domains that the lists have gained up to a state of the tables, and returns all new domains. One goroutine
// must call it regularly.
func (g *Guard) UpdateNewDomains(state *fsm.State) stale.NewDomains {
	previous := g.config.PreviousRun
	if g.newDomains.Load() == nil {
		// A node that is still replaying its log has older lists than it had before, so their changes are not new. A leader's proof
		// ends that wait too, because the indexes of a new cluster begin again.
		_, isCutOff := g.config.Node.Outage()
		isReplaying := state.Index < previous.Index && isCutOff
		if isReplaying || len(g.plans.Load().byDir) == 0 {
			return previous.NewDomains
		}
		g.newDomains.Store(g.previousTracker(state))
	}
	return g.newDomains.Load().Update(g.listVersions(state.Table))
}

// previousTracker returns a tracker that begins with the lists of the previous run, as far as the history still has them.
func (g *Guard) previousTracker(state *fsm.State) *newdomains.Tracker {
	previous := g.config.PreviousRun
	history := g.config.Node.FSM().History()
	versions := g.listVersions(func(raftTable string) (*fsm.Table, bool) { return history.At(state, raftTable, previous.Index) })
	return newdomains.NewTracker(previous.NewDomains, versions)
}

// listVersions returns one version of each raft table in which some instance looks up domains. find returns the table of that version.
func (g *Guard) listVersions(find func(raftTable string) (*fsm.Table, bool)) map[string]newdomains.Version {
	current := g.plans.Load()
	versions := map[string]newdomains.Version{}
	for _, plan := range current.byDir {
		for _, list := range plan.Rule.Domains.Served {
			var version newdomains.Version
			if table, exists := find(list.RaftTable); exists {
				version.Table = table
			}
			if fallbackCopy, isCopy := current.fallbacks.StoredIn(list.RaftTable); isCopy {
				version.Copy = &fallbackCopy
			}
			versions[list.RaftTable] = version
		}
	}
	return versions
}
