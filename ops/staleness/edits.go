package staleness

// This file defers a recipient whom Postfix would reject, although somebody has added the address to an original file on this host, such
// as /etc/postfix/virtual. The edited table does not count as stale, because that would defer all unknown recipients for as long as the
// edit waits for its merge.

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
	// A search that has met an edit is followed to its end, because the merge may have come between two of its lookups.
	edits := *g.edits.Load()
	search := miss.Search
	if search == nil || len(edits) == 0 && len(search.Edits()) == 0 {
		return nil
	}
	current := g.plans.Load()
	plan := current.find(instance)
	if plan == nil {
		return nil
	}

	search.Advance(&plan.Rule, miss)
	for _, edit := range edits {
		if slices.Contains(plan.RecipientTables, edit.Table) {
			search.Compare(&plan.Rule, miss, edit)
		}
	}
	if len(search.Edits()) == 0 {
		return nil
	}

	dependsOn := g.decisiveTables(current, instance, miss)
	i := slices.IndexFunc(search.Edits(), func(edit stale.Edit) bool { return slices.Contains(dependsOn, edit.Table) })
	if i < 0 || search.MayExpandAlias(&plan.Rule, miss, func() stale.Targets { return g.membersOfAliases(current, instance) }) {
		return nil
	}
	edit := search.Edits()[i]
	return fmt.Errorf("an edit of %s has not been merged into table %s; %w", edit.Path, edit.Table, stale.ErrUnknownRecipient)
}

// membersOfAliases returns the addresses to which the aliases of an instance lead. It reads them again only after they have changed.
func (g *Guard) membersOfAliases(current *plans, instance string) stale.Targets {
	plan := current.findOrEmpty(instance)
	tables := g.config.Node.FSM().State()
	return g.members.get(current.setups[current.dirOf(instance)], plan, tables, func() stale.Targets { return plan.Rule.Members(tables) })
}

// ImpactOf returns what becomes of the mail for the recipients that an edit adds: ImpactNewDeferred, or ImpactRejected if some of it may
// be lost. The result is ImpactOutdated for a table that makes no recipient valid, such as a blocklist.
func (g *Guard) ImpactOf(edit stale.Edit) api.Impact {
	current := g.plans.Load()
	impact := api.ImpactOutdated
	for dir, plan := range current.byDir {
		setup := current.setups[dir]
		if current.policy != Reject || hasRaftTable(setup, plan.Rule.RecipientTables, edit.Table) {
			impact = impact.Worse(g.hostForecast().impactOf([]string{edit.Table}))
		}

		// The restrictions decide about a new domain. RETRY for its lookup would also defer all mail from that domain.
		if edit.AddsDomain && hasRaftTable(setup, plan.Rule.DomainTables, edit.Table) {
			impact = impact.Worse(api.ImpactNewDeferred)
			if forecast.RejectsNewDomains(setup, plan, g.config.Node.FSM().State()) {
				impact = api.ImpactRejected
			}
		}
	}
	return impact
}

// hasRaftTable reports whether a raft table answers for one of some Postfix tables, whose names lack "proxy:".
func hasRaftTable(setup mta.Setup, tables []string, raftTable string) bool {
	return slices.ContainsFunc(tables, func(table string) bool { return setup.RaftTableBehind("proxy:"+table) == raftTable })
}
