package threeway

// This file merges cidr tables for a caller that already knows which side wins for each network. The undo of a restore learns that from the
// history, whereas the texts alone do not show that somebody has added a network and deleted it again.
//
// The order of two networks matters only if one contains the other. So a table that was merely sorted can still be merged.

import (
	"net/netip"
	"slices"
)

// MergeNetworks returns a text that has the current rule of each network for which isTheirs is true, and the wanted rule of any other. The
// text has the wanted order, unless only they have moved rules and their order hides no returning rule. ok is false if they have changed a
// rule that is not for one network, or if nobody can tell under which IF a rule belongs.
func (r *Rules) MergeNetworks(isTheirs func(netip.Prefix) bool) (merged []byte, ok bool) {
	for line := range r.currentAndRemoved() {
		if line.isOther() && r.haveTheyChanged(line.ruleID) {
			return nil, false
		}
	}
	if r.wanted.changesConditionsOf(r.base) && r.haveTheyChangedAny() {
		return nil, false
	}

	choose := func(id ruleID) *rule {
		switch {
		case !id.network.IsValid():
			return r.winningRule(id)
		case isTheirs(id.network):
			return r.current.find(id)
		default:
			return r.wanted.find(id)
		}
	}
	rules := interleave(r.wanted, r.current, choose)
	if len(r.current.movedSince(r.base)) > 0 && len(r.wanted.movedSince(r.base)) == 0 {
		if inTheirOrder := interleave(r.current, r.wanted, choose); r.keepsOurOrder(inTheirOrder) {
			rules = inTheirOrder
		}
	}
	merged = join(rules)
	return merged, hasSameConditions(rules, parse(r.typ, merged))
}

// keepsOurOrder reports whether some merged rules have each order that the wanted text has chosen. A returning rule follows its
// predecessor, so it is hidden if they have moved that predecessor behind a larger network.
func (r *Rules) keepsOurOrder(merged []*rule) bool {
	// Nobody can tell which networks a returning rule of another kind overlaps.
	if slices.ContainsFunc(r.wanted.rules, func(line rule) bool { return line.isOther() && r.base.find(line.ruleID) == nil }) {
		return false
	}
	ours := &Rules{typ: r.typ, base: r.base, current: r.wanted, wanted: parse(r.typ, join(merged))}
	return ours.KeepsTheirOrder()
}

// isOther reports whether a line is a rule, but not that of one network.
func (r *rule) isOther() bool {
	return !r.isNetwork() && !r.isBlank() && !r.isComment()
}

// KeepsTheirOrder reports whether the wanted text has each order that they have chosen, as far as a lookup can tell.
func (r *Rules) KeepsTheirOrder() bool {
	for _, isLost := range r.lostMoves() {
		if isLost {
			return false
		}
	}
	for _, inner := range r.current.rules {
		if !inner.isNetwork() || inner.repeat > 0 {
			continue
		}
		for _, bits := range r.current.prefixLengths {
			if bits >= inner.network.Bits() {
				continue
			}
			outer := ruleID{network: netip.PrefixFrom(inner.network.Addr(), bits).Masked()}
			if r.reversesTheirOrder(inner.ruleID, outer) {
				return false
			}
		}
	}
	return true
}

// reversesTheirOrder reports whether they have chosen the order of two rules, and the wanted text gives other answers by reversing it.
func (r *Rules) reversesTheirOrder(a, b ruleID) bool {
	current := r.current.orderOf(a, b)
	wanted := r.wanted.orderOf(a, b)
	if current == unordered || wanted == unordered || current == wanted {
		return false
	}
	return current != r.base.orderOf(a, b) && !sameRule(r.wanted.find(a), r.wanted.find(b))
}

// An order says which of two rules comes first in a text.
type order int

const (
	unordered order = iota // the text lacks one of the rules
	ascending
	descending
)

func (t *text) orderOf(a, b ruleID) order {
	positionOfA, hasA := t.positions[a]
	positionOfB, hasB := t.positions[b]
	switch {
	case !hasA || !hasB:
		return unordered
	case positionOfA < positionOfB:
		return ascending
	default:
		return descending
	}
}
