package staleness

// Package smtpdrestart restarts smtpd(8) when a list of domains changes. This file shows it the lists, and takes its results: a domain with
// which every smtpd has started is no longer new, so the defer lookup leaves its mail alone.

import (
	"slices"

	"postraft/dict/stale"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/newdomains"
	"postraft/ops/staleness/smtpdrestart"
)

// addRestartStamps adds the stamps of an instance, which must have its plan already.
func (p *plans) addRestartStamps(config *conf.Config) {
	names, areComplete := config.RestartStamps()
	for _, name := range names {
		p.stamps = append(p.stamps, smtpdrestart.Stamp{ConfigDir: config.Dir(), Name: name})
	}
	hasDomainLists := len(p.byDir[config.Dir()].DomainLists) > 0
	if hasDomainLists && !areComplete {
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

// SetRestartedWith implements smtpdrestart.Relay.
func (g *Guard) SetRestartedWith(lists newdomains.Lists) {
	g.restarted.Store(&lists)
}

func (g *Guard) restartedWith() newdomains.Lists {
	return *g.restarted.Load()
}

// RestartsSMTPServers reports whether smtpd(8) on this host restarts when a table gains a domain.
func (g *Guard) RestartsSMTPServers(table string) bool {
	_, isRestarted := g.restartedWith()[table]
	return isRestarted
}

// withoutRestarted returns those of the recently added domains with which smtpd(8) has not been restarted. current has the present tables.
func withoutRestarted(added stale.NewDomains, restarted, current newdomains.Lists) stale.NewDomains {
	remaining := stale.NewDomains{}
	for table, domains := range added {
		before := newdomains.Lists{table: restarted[table]}
		now := newdomains.Lists{table: current[table]}
		if restarted[table].Table == nil || !before.HasSameDomains(now) {
			remaining[table] = domains
		}
	}
	return remaining
}
