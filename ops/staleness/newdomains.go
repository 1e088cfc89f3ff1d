package staleness

// A domain counts as new for some hours after it was added to a table such as relay_domains, and a restart of the agent must not change
// that. A newdomains.Tracker finds the new domains by comparing versions of the tables. This file runs it, in three phases:
//
//  1. While the node replays its log, there is no tracker. The new domains are those that the previous run has saved.
//  2. The tracker is created with the tables as they were when the agent stopped, so it also finds the domains added while it was down.
//  3. Each call of UpdateNewDomains gives the tracker the current tables.

import (
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/staleness/newdomains"
)

// A PreviousRun is what the agent knew about new domains when it last stopped. Its zero value is that of a first start.
type PreviousRun struct {
	NewDomains stale.NewDomains
	Index      uint64 // of the last log entry that the agent had applied
}

// mayBeNew stands in for the tracker in phase 1. If a table has changed since the previous run, any domain in it may be new.
func (p PreviousRun) mayBeNew(state *fsm.State, raftTable string, domain []byte) bool {
	table, exists := state.Table(raftTable)
	hasChanged := exists && p.Index > 0 && table.Version > p.Index
	return hasChanged || p.NewDomains.Has(raftTable, domain)
}

// UpdateNewDomains records the domains that have been added up to state, and returns all new domains. One goroutine must call it regularly.
func (g *Guard) UpdateNewDomains(state *fsm.State) stale.NewDomains {
	tracker := g.newDomains.Load()
	if tracker == nil {
		previous := g.config.PreviousRun
		if !g.canStartTracker(state, previous) {
			return previous.NewDomains
		}
		tracker = g.resumeTracker(state, previous)
		g.newDomains.Store(tracker)
	}
	return tracker.Update(g.domainTableVersions(state.Table))
}

// canStartTracker reports whether phase 1 is over. A tracker that started during the replay would take old domains for new ones.
func (g *Guard) canStartTracker(state *fsm.State, previous PreviousRun) bool {
	if len(g.plans.Load().byDir) == 0 {
		return false // No Postfix configuration has been read, so it is not known which tables list domains.
	}
	if state.Index >= previous.Index {
		return true
	}
	// If the cluster has been created again, its log may never reach the old index. Contact with a leader shows that the node is current.
	_, hasNoLeader := g.config.Node.Outage()
	return !hasNoLeader
}

// resumeTracker returns a tracker that starts from the tables of the previous run, as far as the history still has them.
func (g *Guard) resumeTracker(state *fsm.State, previous PreviousRun) *newdomains.Tracker {
	history := g.config.Node.FSM().History()
	findPrevious := func(raftTable string) (*fsm.Table, bool) {
		return history.At(state, raftTable, previous.Index)
	}
	return newdomains.NewTracker(previous.NewDomains, g.domainTableVersions(findPrevious))
}

// domainTableVersions returns, by name, each raft table in which some Postfix instance looks up domains. find supplies the content.
func (g *Guard) domainTableVersions(find func(raftTable string) (*fsm.Table, bool)) map[string]newdomains.Version {
	plans := g.plans.Load()
	versions := map[string]newdomains.Version{}
	for _, plan := range plans.byDir {
		for _, pattern := range plan.Rule.Domains.RaftPatterns {
			var version newdomains.Version
			if table, exists := find(pattern.RaftTable); exists {
				version.Table = table
			}
			if fallbackCopy, isCopy := plans.fallbacks.StoredIn(pattern.RaftTable); isCopy {
				version.Copy = &fallbackCopy
			}
			versions[pattern.RaftTable] = version
		}
	}
	return versions
}
