package staleness

// The status tells the operator how urgent it is to merge an edit of an original file. This file predicts what becomes of the mail
// until then. The worst result among the Postfix instances of this host counts.
//
//	a new line in a blocklist        ImpactOutdated     Postfix misses the change, but no recipient depends on it
//	a new alias                      ImpactNewDeferred  its mail is deferred; see edits.go
//	a new alias, with policy Reject  ImpactRejected     its mail may be lost

import (
	"slices"

	"postraft/dict/stale"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness/forecast"
)

// ImpactOf returns what becomes of the mail for the recipients and domains that an edit adds.
func (g *Guard) ImpactOf(edit stale.Edit) api.Impact {
	allPlans := g.plans.Load()
	impact := api.ImpactOutdated
	for dir := range allPlans.byDir {
		impact = impact.Worse(g.impactOnRecipients(allPlans, dir, edit))
		impact = impact.Worse(g.impactOnDomains(allPlans, dir, edit))
	}
	return impact
}

// impactOnRecipients returns what the instance with a configuration directory does with mail for the addresses that an edit adds.
func (g *Guard) impactOnRecipients(allPlans *plans, dir string, edit stale.Edit) api.Impact {
	// With the policy Reject, the forecast is ImpactRejected for every table, which is wrong for one that lists no recipients.
	recipientTables := allPlans.byDir[dir].Rule.RecipientTables
	if allPlans.policy == Reject && !hasRaftTable(allPlans.setups[dir], recipientTables, edit.Table) {
		return api.ImpactOutdated
	}
	return g.hostForecast().impactOf([]string{edit.Table})
}

// impactOnDomains returns what the instance with a configuration directory does with mail for the domains that an edit adds.
//
// Postfix's restrictions decide that alone. The guard never answers RETRY for a new domain, because that would defer mail from it too.
func (g *Guard) impactOnDomains(allPlans *plans, dir string, edit stale.Edit) api.Impact {
	plan := allPlans.byDir[dir]
	setup := allPlans.setups[dir]
	if !edit.AddsDomain || !hasRaftTable(setup, plan.Rule.DomainTables, edit.Table) {
		return api.ImpactOutdated
	}
	if forecast.RejectsNewDomains(setup, plan, g.config.Node.FSM().State()) {
		return api.ImpactRejected
	}
	return api.ImpactNewDeferred
}

// hasRaftTable reports whether a raft table answers for one of some Postfix tables, whose names lack "proxy:".
func hasRaftTable(setup mta.Setup, tables []string, raftTable string) bool {
	return slices.ContainsFunc(tables, func(table string) bool { return setup.RaftTableBehind("proxy:"+table) == raftTable })
}
