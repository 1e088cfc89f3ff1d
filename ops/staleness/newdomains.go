package staleness

// Unless the agent can restart smtpd(8) (restarts.go), a domain counts as new for some hours after it was added to a table such as
// relay_domains. A restart of the agent must not change that. A newdomains.Tracker finds the new domains by comparing successive versions of
// the tables. This file starts it and feeds it.
//
// After a restart, the node replays its Raft log, so its tables pass through old versions again. A tracker would mistake the domains that
// reappear for new ones. It is therefore created only after the replay, and begins with the tables as they were when the agent stopped.
// So it also finds the domains that other nodes have added since.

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

// mayBeNew answers for the tracker until that exists. If a table has changed since the previous run, any domain in it may be new.
func (p PreviousRun) mayBeNew(state *fsm.State, raftTable string, domain []byte) bool {
	table, exists := state.Table(raftTable)
	// The version of a table is the index of the log entry that has last changed it.
	hasChanged := exists && p.Index > 0 && table.Version > p.Index
	return hasChanged || p.NewDomains.Has(raftTable, domain)
}

// isNewDomain reports whether a table has gained a domain since the oldest smtpd(8) may have started. It does not block.
func (g *Guard) isNewDomain(raftTable string, domain []byte) bool {
	if wasLacking, isKnown := g.listsKnownToSMTPD().Lacks(raftTable, domain); isKnown {
		return wasLacking
	}
	tracker := g.newDomains.Load()
	if tracker == nil {
		return g.config.PreviousRun.mayBeNew(g.currentState(), raftTable, domain)
	}
	return tracker.IsNew(raftTable, domain)
}

// UpdateNewDomains records the domains that have been added up to state, and returns all new domains. One goroutine must call it regularly.
func (g *Guard) UpdateNewDomains(state *fsm.State) stale.NewDomains {
	plans := g.plans.Load()
	previous := g.config.PreviousRun

	tracker := g.newDomains.Load()
	if tracker == nil {
		knowsDomainTables := len(plans.byDir) > 0 // They are known once a main.cf has been read.
		if !knowsDomainTables || !g.hasReplayed(state, previous.Index) {
			return previous.NewDomains
		}
		atStop := plans.domainTables(func(name string) *fsm.Table {
			// If the history no longer reaches back that far, the table is nil. The tracker then begins with its current version.
			table, _ := g.config.Node.FSM().History().At(state, name, previous.Index)
			return table
		})
		tracker = newdomains.NewTracker(previous.NewDomains, atStop)
		g.newDomains.Store(tracker)
	}

	current := plans.domainTablesIn(state)
	return withoutKnownToSMTPD(tracker.Update(current), g.listsKnownToSMTPD(), current)
}

// hasReplayed reports whether the node has applied its log up to lastIndex, or has nothing more to apply. The latter matters if the
// cluster has been created again, because the new log may never reach the old index.
func (g *Guard) hasReplayed(state *fsm.State, lastIndex uint64) bool {
	if state.Index >= lastIndex {
		return true
	}
	_, mayLagLeader := g.config.Node.Outage()
	return !mayLagLeader
}

// domainTablesIn is domainTables for the versions in a state.
func (p *plans) domainTablesIn(state *fsm.State) newdomains.Lists {
	return p.domainTables(func(name string) *fsm.Table {
		table, _ := state.Table(name)
		return table
	})
}

// domainTables returns, by name, each raft table in which some Postfix instance looks up domains. content returns the version to use, or
// nil if there is none.
func (p *plans) domainTables(content func(name string) *fsm.Table) newdomains.Lists {
	versions := newdomains.Lists{}
	for _, instance := range p.byDir {
		for _, name := range instance.DomainLists {
			version := newdomains.Version{Table: content(name)}
			// A copy of an SQL or LDAP table is stored in an encoded form, and the tracker needs its description to read it.
			if description, isCopy := p.fallbacks.StoredIn(name); isCopy {
				version.Copy = &description
			}
			versions[name] = version
		}
	}
	return versions
}
