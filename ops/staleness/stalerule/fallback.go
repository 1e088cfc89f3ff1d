package stalerule

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy"
)

// This file derives the rule that defers unknown recipients while fallback copies answer. A fallback copy is a raft table that answers
// for an SQL or LDAP table during an outage of its server. For example:
//
//	virtual_mailbox_maps = proxy:mysql:/etc/postfix/mailboxes.cf
//
// While MySQL is down, a mailbox that was added after the last sync is missing from the copy. That miss must be RETRY, not a rejection.
//
// Derive can already do this for table aliases (proxy.Aliases), under whose name a raft table always answers. So AddFallbacks calls it for
// an instance in which each copy is such a table alias. The result is kept as a separate rule, because a working server may have a
// catch-all that its copy lacks.

// AddFallbacks sets Rule.WithCopies, the rule that applies while fallback copies answer, and adds its gaps to the plan.
func (plan *Plan) AddFallbacks(instance Instance, fallbacks fallback.Copies) {
	if len(fallbacks) == 0 {
		return
	}
	tableAliases := proxy.Aliases{}
	isFallback := map[string]bool{} // by raft table
	for name, fallbackCopy := range fallbacks {
		tableAliases[name] = fallbackCopy.RaftTable
		isFallback[fallbackCopy.RaftTable] = true
	}
	maps.Copy(tableAliases, instance.Aliases) // A real table alias takes precedence.
	instance.Aliases = tableAliases
	outagePlan := Derive(instance)

	rule := &outagePlan.Rule
	for _, table := range outagePlan.LookedUp {
		if isFallback[table] {
			rule.Copies = append(rule.Copies, table)
		}
	}
	plan.importAliasDomains(outagePlan)
	for _, class := range plan.Classes {
		for i, list := range class.Lists {
			class.Lists[i].Copy = fallbacks[dict.TrimProxy(list.Table)].RaftTable
		}
	}
	plan.describeDomains()
	rule.Domains = nil // The defer lookup uses the same domains during an outage.

	for _, gap := range outagePlan.Gaps {
		gap.DependsOn = slices.DeleteFunc(slices.Clone(gap.DependsOn), func(table string) bool { return !isFallback[table] })
		if len(gap.DependsOn) == 0 {
			continue // No copy causes this gap.
		}
		decider, found := lastResortDecider(instance, gap.Parameter, fallbacks)
		if !found {
			plan.Gaps = append(plan.Gaps, gap)
			continue
		}
		rule.Deciders[decider] = stale.Decider{DependsOn: union(rule.Deciders[decider].DependsOn, gap.DependsOn)}
	}
	plan.Rule.WithCopies = rule
}

// importAliasDomains gives the plan's deciders the lists of virtual alias domains from the plan for an outage.
//
// The decider for virtual_alias_maps applies only to those domains, so it must know them. If they are in an SQL or LDAP table, the
// ordinary plan cannot read them and has a gap. The copy of that table supplies them, also while its server works.
func (plan *Plan) importAliasDomains(outagePlan *Plan) {
	hasImported := false
	for name, decider := range plan.Rule.Deciders {
		domains := outagePlan.Rule.Deciders[name].Domains
		if decider.Domains == nil || domains == nil {
			continue // This decider is not limited to some domains.
		}
		decider.Domains = domains
		plan.Rule.Deciders[name] = decider
		hasImported = true
	}
	if !hasImported {
		return
	}

	isClosedByFallback := func(gap Gap) bool {
		remains := slices.ContainsFunc(outagePlan.Gaps, func(other Gap) bool { return other.Reason == gap.Reason })
		return gap.Parameter == aliasMaps && !remains
	}
	plan.Gaps = slices.DeleteFunc(plan.Gaps, isClosedByFallback)
}

// WithoutDeferrals returns the plan of an instance that rejects unknown recipients even while its tables are stale.
func (plan *Plan) WithoutDeferrals() *Plan {
	bare := &Plan{LookedUp: plan.LookedUp, DomainLists: plan.DomainLists, Covered: plan.Covered}
	bare.Rule.Domains = &stale.Domains{}
	bare.Rule.RecipientTables = plan.Rule.RecipientTables
	bare.Rule.DomainTables = plan.Rule.DomainTables
	if rule := plan.Rule.WithCopies; rule != nil {
		bare.Rule.WithCopies = &stale.Rule{Copies: rule.Copies}
	}
	return bare
}

// lastResortDecider returns the last proxied table of a parameter that has a copy. As a decider it may defer some valid mail too. That
// is still no worse than plain Postfix, which defers all mail that needs a table whose server is down.
func lastResortDecider(instance Instance, parameter string, fallbacks fallback.Copies) (table string, found bool) {
	if parameter == aliasMaps {
		return "", false // Every message to a mailbox misses in these tables, so all mail would be deferred.
	}
	for _, word := range slices.Backward(dict.Words(instance.Config.Value(parameter))) {
		name := dict.TrimProxy(word)
		isProxied := name != word
		if _, hasFallback := fallbacks[name]; hasFallback && isProxied {
			return name, true
		}
	}
	return "", false
}
