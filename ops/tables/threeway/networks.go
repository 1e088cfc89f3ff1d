package threeway

// The undo of a restore must keep the rules of a cidr table that were edited after the restore. This file does so with a three-way merge of
// the table's text. As in git, "we" and "they" are the two sides:
//
//	base               just after the restore   10.0.0.1 OK
//	wanted (ours)      before the restore       10.0.0.1 HOLD,   10.0.0.2 OK
//	current (theirs)   after later edits        10.0.0.1 REJECT
//
// The merged text has "10.0.0.1 REJECT" and "10.0.0.2 OK". The caller chooses the side for each network from the history, because a
// comparison of texts would miss a network that was added and deleted again.
//
// The steps are: refuse an edit that is not about single networks, pick the rule for each network, and pick the order of the rules.

import (
	"net/netip"
	"slices"
)

// MergeNetworks returns a text with the current rule of each network for which useCurrent is true, and the wanted rule of every other
// network. ok is false if the edits cannot be merged safely.
func (r *Rules) MergeNetworks(useCurrent func(netip.Prefix) bool) (merged []byte, ok bool) {
	if r.haveTheyChangedNonNetworkRule() {
		return nil, false
	}
	haveWeChangedConditions := r.wanted.changesConditionsOf(r.base)
	if haveWeChangedConditions && r.haveTheyChangedAny() {
		return nil, false // Nobody can tell whether their rules belong inside our IF blocks.
	}

	pickRule := func(id ruleID) *rule {
		switch {
		case !id.network.IsValid():
			return r.winningRule(id) // A line without a network, such as a comment, needs no decision by the caller.
		case useCurrent(id.network):
			return r.current.find(id)
		default:
			return r.wanted.find(id)
		}
	}
	rules := r.orderedRules(pickRule)
	merged = join(rules)

	// Parsing the result shows whether a rule has landed in a different IF block.
	return merged, hasSameConditions(rules, parse(r.typ, merged))
}

// haveTheyChangedNonNetworkRule reports whether the current text adds, changes or removes a non-network rule of the base text.
func (r *Rules) haveTheyChangedNonNetworkRule() bool {
	for line := range r.currentAndRemoved() {
		if line.isNonNetworkRule() && r.haveTheyChanged(line.ruleID) {
			return true
		}
	}
	return false
}

// haveWeAddedNonNetworkRule reports whether the wanted text has a non-network rule that the base text lacks.
func (r *Rules) haveWeAddedNonNetworkRule() bool {
	return slices.ContainsFunc(r.wanted.rules, func(line rule) bool {
		return line.isNonNetworkRule() && r.base.find(line.ruleID) == nil
	})
}

// orderedRules returns the picked rules in our order. It uses their order instead if only they have moved rules, and keepsWantedOrder
// agrees.
func (r *Rules) orderedRules(pickRule func(ruleID) *rule) []*rule {
	haveOnlyTheyMovedRules := len(r.current.movedSince(r.base)) > 0 && len(r.wanted.movedSince(r.base)) == 0
	if haveOnlyTheyMovedRules {
		inCurrentOrder := interleave(r.current, r.wanted, pickRule)
		if r.keepsWantedOrder(inCurrentOrder) {
			return inCurrentOrder
		}
	}
	return interleave(r.wanted, r.current, pickRule)
}

// keepsWantedOrder reports whether the merged rules preserve every order that our edit has chosen. For example, if we add "10.0.0.1 OK"
// before "10.0.0.0/8 REJECT", it must not end up behind the larger network, where it would never match.
func (r *Rules) keepsWantedOrder(merged []*rule) bool {
	if r.haveWeAddedNonNetworkRule() {
		return false // Nobody can tell which networks a non-network rule overlaps.
	}
	// KeepsCurrentOrder tests whether the field wanted preserves the order of the field current. The order to preserve here is ours, so our
	// text goes into current.
	comparison := &Rules{
		typ:     r.typ,
		base:    r.base,
		current: r.wanted,
		wanted:  parse(r.typ, join(merged)),
	}
	return comparison.KeepsCurrentOrder()
}
