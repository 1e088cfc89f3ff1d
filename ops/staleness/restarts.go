package staleness

// A running smtpd(8) may reject mail for a domain that was added after it started. So the Guard defers such mail while the domain is new.
// Package smtpdrestart shortens that time by restarting smtpd. This file gives it the lists of domains, and learns in return which version
// of them is known to every smtpd:
//
//	             relay_domains   known to smtpd   new
//	10:00:00.0   a               a
//	10:00:00.3   a b             a                b
//	10:00:01.0   a b             a b                    smtpd has been restarted
//
// Invariant: a list is absent from the lists known to smtpd unless its restarts work. Its domains then stay new for stale.NewDomainTime
// (newdomains.go).

import (
	"slices"

	"postraft/dict/stale"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/newdomains"
	"postraft/ops/staleness/smtpdrestart"
)

// addRestartStamps records the files through which the smtpd(8) processes of a Postfix instance can be restarted. The instance must be in
// p.byDir already.
func (p *plans) addRestartStamps(config *conf.Config) {
	names, coverAllServices := config.RestartStamps()
	for _, name := range names {
		p.stamps = append(p.stamps, smtpdrestart.Stamp{ConfigDir: config.Dir(), Name: name})
	}
	hasDomainLists := len(p.byDir[config.Dir()].DomainLists) > 0
	if hasDomainLists && !coverAllServices {
		p.lacksRestartStamp = true
	}
}

// DomainView implements smtpdrestart.Relay.
func (g *Guard) DomainView() smtpdrestart.View {
	plans := g.plans.Load()
	state := g.currentState()
	// While the node replays its log, its tables pass through old versions, which say nothing about what smtpd(8) has seen.
	if len(plans.stamps) == 0 || !g.hasReplayed(state, g.config.PreviousRun.Index) {
		return smtpdrestart.View{Index: state.Index}
	}
	view := smtpdrestart.View{
		Index:             state.Index,
		Lists:             plans.domainTablesIn(state),
		Stamps:            plans.stamps,
		AreStampsComplete: !plans.lacksRestartStamp,
	}
	for table := range view.Lists {
		if _, isStale := g.causeOf(table); isStale {
			view.StaleLists = append(view.StaleLists, table)
		}
	}
	slices.Sort(view.StaleLists)
	return view
}

// SetListsKnownToSMTPD implements smtpdrestart.Relay.
func (g *Guard) SetListsKnownToSMTPD(lists newdomains.Lists) {
	g.knownToSMTPD.Store(&lists)
}

// listsKnownToSMTPD returns the lists of domains in the version that every smtpd(8) knows, or nil if there is no such version.
func (g *Guard) listsKnownToSMTPD() newdomains.Lists {
	return *g.knownToSMTPD.Load() // New has stored a value.
}

// RestartsSMTPServers reports whether smtpd(8) on this host restarts when a table gains a domain.
func (g *Guard) RestartsSMTPServers(table string) bool {
	_, isKnown := g.listsKnownToSMTPD()[table]
	return isKnown
}

// withoutKnownToSMTPD returns the recently added domains, without the tables of which smtpd(8) knows all current domains.
func withoutKnownToSMTPD(added stale.NewDomains, knownToSMTPD, current newdomains.Lists) stale.NewDomains {
	stillNew := stale.NewDomains{}
	for table, domains := range added {
		knownList := newdomains.Lists{table: knownToSMTPD[table]}
		currentList := newdomains.Lists{table: current[table]}
		knowsAllDomains := knownToSMTPD[table].Table != nil && knownList.HasSameDomains(currentList)
		if !knowsAllDomains {
			stillNew[table] = domains
		}
	}
	return stillNew
}
