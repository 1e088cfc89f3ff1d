package threeway

// Somebody has edited a base text into the current one, which a wanted text is about to replace. The first matching rule wins, so the
// wanted text can have all current rules, and still revert that edit by its order alone. This file finds such rules. There are two cases:
//
//	                          base                current             wanted
//	a swap is reverted        10.0.0.0/8 REJECT   10.0.0.1 OK         10.0.0.0/8 REJECT
//	                          10.0.0.1 OK         10.0.0.0/8 REJECT   10.0.0.1 OK
//
//	an added rule is hidden   (empty)             10.0.0.1 OK         10.0.0.0/8 REJECT
//	                                                                  10.0.0.1 OK
//
// Any other order may have been chosen by a put or by an earlier merge, and not by a person. So the wanted text may replace it.
//
// Invariant: a rule is reported only for an order that can decide a lookup.

// lostPlaces returns the rules that the current text has moved or added, and that lose their effect in the wanted text.
func (r *Rules) lostPlaces() map[ruleID]bool {
	var isMoved map[ruleID]bool // blameForSwap does not need it for two networks.
	if r.current.hasNonNetworkRules {
		isMoved = r.current.movedSince(r.base)
	}

	lost := map[ruleID]bool{}
	narrowed := map[*rule]bool{} // added rules that lose some keys to another rule
	for upper, lower := range r.reorderedPairs() {
		canDecideLookup := !givesSameAnswer(upper, lower) && r.mayOverlap(upper, lower)
		if !canDecideLookup {
			continue
		}
		switch {
		case r.isSwappedInCurrent(upper.ruleID, lower.ruleID):
			lost[r.blameForSwap(upper, lower, isMoved)] = true
		case r.isAddedInCurrent(lower.ruleID) && r.covers(upper, lower):
			lost[lower.ruleID] = true
		case r.isAddedInCurrent(lower.ruleID) && lower.pattern != "":
			narrowed[lower] = true
		}
	}
	for line := range narrowed {
		if !lost[line.ruleID] && r.isHiddenIn(r.wanted, line) && !r.isHiddenIn(r.current, line) {
			lost[line.ruleID] = true // Several rules hide it together.
		}
	}
	return lost
}

// isSwappedInCurrent reports whether the base has a above b, and the current text has b above a.
func (r *Rules) isSwappedInCurrent(a, b ruleID) bool {
	return r.base.orderOf(a, b) == aBeforeB && r.current.orderOf(a, b) == bBeforeA
}

func (r *Rules) isAddedInCurrent(id ruleID) bool {
	return r.current.has(id) && !r.base.has(id)
}

// blameForSwap chooses which of two swapped rules to report: the narrower of two networks, or else the one that has moved.
func (r *Rules) blameForSwap(a, b *rule, isMoved map[ruleID]bool) ruleID {
	if a.isNetwork() && b.isNetwork() {
		if r.covers(a, b) {
			return b.ruleID
		}
		return a.ruleID
	}
	if isMoved[a.ruleID] {
		return a.ruleID
	}
	return b.ruleID
}
