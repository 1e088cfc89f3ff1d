package stalerule

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy"
)

// While its server is down, a table with a fallback copy is like one with an alias: a raft table answers under its name. So the rule for
// that time is derived in the same way, from an instance in which the copies are aliases. It is a rule of its own, because at other times
// the server may have a catch-all that the copy lacks.

// AddCopies adds the rule that applies while fallback copies answer, and its gaps.
func (plan *Plan) AddCopies(instance Instance, copies fallback.Copies) {
	if len(copies) == 0 {
		return
	}
	aliases := proxy.Aliases{}
	var copyTables []string
	for name, c := range copies {
		aliases[name] = c.Table
		copyTables = append(copyTables, c.Table)
	}
	maps.Copy(aliases, instance.Aliases)
	instance.Aliases = aliases
	derived := Derive(instance)

	isCopy := func(table string) bool { return slices.Contains(copyTables, table) }
	rule := &derived.Rule
	for _, table := range derived.LookedUp {
		if isCopy(table) {
			rule.Copies = append(rule.Copies, table)
		}
	}
	plan.takeAliasDomains(derived)
	for _, gap := range derived.Gaps {
		gap.DependsOn = slices.DeleteFunc(slices.Clone(gap.DependsOn), func(table string) bool { return !isCopy(table) })
		if len(gap.DependsOn) > 0 && !deferAnyway(rule, instance, gap, copies) {
			plan.Gaps = append(plan.Gaps, gap)
		}
	}
	plan.Rule.WithCopies = rule
}

// takeAliasDomains lets the plan list the virtual alias domains in a table on a server by its copy, even while the server works.
func (plan *Plan) takeAliasDomains(withCopies *Plan) {
	isTaken := false
	for name, decider := range plan.Rule.Deciders {
		if domains := withCopies.Rule.Deciders[name].Domains; decider.Domains != nil && domains != nil {
			decider.Domains = domains
			plan.Rule.Deciders[name] = decider
			isTaken = true
		}
	}
	plan.Gaps = slices.DeleteFunc(plan.Gaps, func(gap Gap) bool {
		remains := slices.ContainsFunc(withCopies.Gaps, func(other Gap) bool { return other.Reason == gap.Reason })
		return isTaken && gap.Parameter == aliasMaps && !remains
	})
}

// WithoutDeferrals returns the plan of an instance that rejects unknown recipients even while its tables are stale.
func (plan *Plan) WithoutDeferrals() *Plan {
	bare := &Plan{LookedUp: plan.LookedUp, Covered: plan.Covered}
	if plan.Rule.WithCopies != nil {
		bare.Rule.WithCopies = &stale.Rule{Copies: plan.Rule.WithCopies.Copies}
	}
	return bare
}

// deferAnyway closes a gap if its parameter has a copy, by making the last one the decider. That may defer some known mail too. But without
// the copy, the table would fail for all mail, so an unknown recipient must not be rejected.
func deferAnyway(rule *stale.Rule, instance Instance, gap Gap, copies fallback.Copies) bool {
	if gap.Parameter == aliasMaps {
		return false // Every message to a mailbox ends its search for an alias with this miss.
	}
	for _, word := range slices.Backward(dict.Words(instance.Config.Value(gap.Parameter))) {
		name := dict.TrimProxy(word)
		if _, hasCopy := copies[name]; hasCopy && name != word {
			rule.Deciders[name] = stale.Decider{DependsOn: union(rule.Deciders[name].DependsOn, gap.DependsOn)}
			return true
		}
	}
	return false
}
