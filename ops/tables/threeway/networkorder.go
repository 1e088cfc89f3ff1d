package threeway

// This file checks whether replacing the text of a cidr table would lose an order of rules that somebody has chosen.
//
// Rules holds three texts: base is the common ancestor, current is somebody's edit of base, and wanted is to replace current. The first
// matching rule wins, so the wanted text below would reject a client that the edit has allowed:
//
//	base                 current              wanted
//	10.0.0.0/8 REJECT    10.0.0.1 OK          10.0.0.0/8 REJECT
//	                     10.0.0.0/8 REJECT    10.0.0.1 OK
//
// The order of two networks matters only if one contains the other, and their results differ. So merely sorting a table does no harm.

// KeepsCurrentOrder reports whether the wanted text preserves every order that the current text has introduced, and that affects a lookup.
func (r *Rules) KeepsCurrentOrder() bool {
	// lostMoves judges texts that have negated rules or IF blocks. It is empty if every rule is for one network.
	for _, isLost := range r.lostMoves() {
		if isLost {
			return false
		}
	}
	for _, line := range r.current.rules {
		isFirstForNetwork := line.isNetwork() && line.repeat == 0
		if isFirstForNetwork && r.isSwappedWithLargerNetwork(line.ruleID) {
			return false
		}
	}
	return true
}

// lostMoves reports which rules they have moved to a place that the wanted text does not give them. It is empty if all rules are networks.
func (r *Rules) lostMoves() map[ruleID]bool {
	if !r.current.hasNonNetworkRules {
		return nil
	}
	isWantedElsewhere := r.current.movedSince(r.wanted)
	lost := map[ruleID]bool{}
	for id := range r.current.movedSince(r.base) {
		lost[id] = isWantedElsewhere[id]
	}
	return lost
}

// isSwappedWithLargerNetwork reports whether the wanted text loses the order between a network and any network that contains it.
func (r *Rules) isSwappedWithLargerNetwork(inner ruleID) bool {
	for outer := range r.current.largerNetworks(inner.network) {
		if r.losesOrder(inner, outer.ruleID) {
			return true
		}
	}
	return false
}

// losesOrder reports whether the current text has introduced an order of two rules, and the wanted text changes lookups by reversing it.
func (r *Rules) losesOrder(a, b ruleID) bool {
	currentOrder := r.current.orderOf(a, b)
	wantedOrder := r.wanted.orderOf(a, b)
	if currentOrder == unordered || wantedOrder == unordered {
		return false
	}
	isIntroduced := currentOrder != r.base.orderOf(a, b)
	isReversed := wantedOrder != currentOrder
	resultsDiffer := !sameRule(r.wanted.find(a), r.wanted.find(b))
	return isIntroduced && isReversed && resultsDiffer
}

// An order says which of two rules, a and b, comes first.
type order int

const (
	unordered order = iota // nothing puts one before the other, for example because a text lacks one of them
	aBeforeB
	bBeforeA
	inDoubt // only in a merge, which cannot tell where one of them belongs
)

// orderOf returns the order of two rules in the text. They are unordered if it lacks one of them.
func (t *text) orderOf(a, b ruleID) order {
	positionOfA, hasA := t.positions[a]
	positionOfB, hasB := t.positions[b]
	switch {
	case !hasA || !hasB:
		return unordered
	case positionOfA < positionOfB:
		return aBeforeB
	default:
		return bBeforeA
	}
}
