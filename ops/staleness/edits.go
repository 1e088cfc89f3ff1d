package staleness

// Somebody adds jobs@example.com to /etc/postfix/virtual, which Postfix no longer reads. Until that edit is merged into the raft table,
// Postfix would reject mail for the new address. This file defers that mail instead. For each lookup that finds nothing, it does this:
//
//  1. Record whether an edit adds the recipient whom Postfix is searching for.
//  2. Check that this miss would reject the recipient, and that the edit would have prevented that.
//  3. If so, return an error, which Postfix gets as RETRY.
//
// The edited table does not count as stale, because that would defer all unknown recipients until the merge.

import (
	"fmt"
	"slices"

	"postraft/dict/stale"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness/forecast"
)

// SetEdits replaces the unmerged edits of this host's original files. The caller must not modify the slice afterwards.
func (g *Guard) SetEdits(edits []stale.Edit) {
	g.edits.Store(&edits)
}

// checkEdits returns an error if a miss rejects a recipient whom an unmerged edit adds. It allocates nothing for other recipients.
func (g *Guard) checkEdits(instance string, miss stale.Miss) error {
	search := miss.Search
	if search == nil {
		return nil
	}
	// A merge can come between two lookups for one recipient. The search then still remembers the edit, and must get its RETRY.
	edits := *g.edits.Load()
	if len(edits) == 0 && len(search.Edits()) == 0 {
		return nil
	}
	allPlans := g.plans.Load()
	plan := allPlans.find(instance)
	if plan == nil {
		return nil
	}

	search.RecordMiss(&plan.Rule, miss)
	for _, edit := range edits {
		if slices.Contains(plan.RecipientTables, edit.Table) {
			search.RecordEdit(&plan.Rule, miss, edit)
		}
	}
	if len(search.Edits()) == 0 {
		return nil
	}

	decisive := g.decisiveTables(allPlans, instance, miss)
	first := slices.IndexFunc(search.Edits(), func(edit stale.Edit) bool { return slices.Contains(decisive, edit.Table) })
	if first < 0 {
		return nil // No edit would have prevented a rejection.
	}
	edit := search.Edits()[first]

	// RETRY for one member of a list would defer the mail of all its members.
	members := func() stale.Targets { return g.membersOfAliases(allPlans, instance) }
	if search.MayExpandAlias(&plan.Rule, miss, members) {
		return nil
	}
	return fmt.Errorf("an edit of %s has not been merged into table %s; %w", edit.Path, edit.Table, stale.ErrUnknownRecipient)
}

// membersOfAliases returns the addresses to which the aliases of an instance lead. It reads them again only after they have changed.
func (g *Guard) membersOfAliases(allPlans *plans, instance string) stale.Targets {
	plan := allPlans.findOrEmpty(instance)
	setup := allPlans.setups[allPlans.dirOf(instance)]
	tables := g.config.Node.FSM().State()
	return g.members.get(setup, plan, tables, func() stale.Targets { return plan.Rule.Members(tables) })
}

// ImpactOf returns what becomes of the mail for the recipients and domains that an edit adds, so that the status can tell the operator how
// urgent the merge is. The worst result among the Postfix instances of this host counts.
//
//	a new line in a blocklist        ImpactOutdated     Postfix misses the change, but no recipient depends on it
//	a new alias                      ImpactNewDeferred  its mail is deferred
//	a new alias, with policy Reject  ImpactRejected     its mail may be lost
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
