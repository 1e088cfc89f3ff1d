package threeway

// This file finds the rules whose place is a change of others that the wanted text would revert. It looks at each pair of wanted rules whose
// order decides a lookup, and that the current text does not have in that order. Such a pair counts in two cases:
//
//   - The base has the wanted order, and the current text the opposite one, so somebody has moved a rule.
//   - They have added one of the rules, and the wanted order hides it.
//
// Any other order is nobody's change, because a put or an earlier merge may have chosen it. The wanted text may replace it.

import (
	"iter"
	"slices"
)

// lostPlaces returns the rules that they have moved or added, and that lose their effect in the wanted text.
func (r *Rules) lostPlaces() map[ruleID]bool {
	lost := map[ruleID]bool{}
	var isMoved map[ruleID]bool
	if r.current.hasOtherRules {
		isMoved = r.current.movedSince(r.base)
	}
	for first, second := range r.reorderedPairs() {
		if givesSameAnswer(first, second) || !r.mayOverlap(first, second) {
			continue
		}
		haveTheySwapped := r.base.orderOf(first.ruleID, second.ruleID) == aBeforeB &&
			r.current.orderOf(first.ruleID, second.ruleID) == bBeforeA
		if haveTheySwapped {
			lost[r.blameForSwap(first, second, isMoved)] = true
		} else if r.haveTheyAdded(second.ruleID) && r.covers(first, second) {
			lost[second.ruleID] = true
		}
	}
	return lost
}

func (r *Rules) haveTheyAdded(id ruleID) bool {
	return r.current.has(id) && !r.base.has(id)
}

// blameForSwap chooses the rule to report for two that they have swapped: the narrower of two networks, or else the one that has moved.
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

// reorderedPairs yields pairs of wanted rules, in their wanted order, that the current text does not have in that order. It may leave
// out a pair that cannot count, and may yield one twice.
func (r *Rules) reorderedPairs() iter.Seq2[*rule, *rule] {
	return func(yield func(first, second *rule) bool) {
		for a, b := range r.pairsToCompare() {
			if r.wanted.orderOf(a.ruleID, b.ruleID) == bBeforeA {
				a, b = b, a
			}
			if a != b && r.current.orderOf(a.ruleID, b.ruleID) != aBeforeB && !yield(a, b) {
				return
			}
		}
	}
}

// pairsToCompare yields pairs of wanted rules, among which are all that can count. It avoids trying every pair of a large table.
func (r *Rules) pairsToCompare() iter.Seq2[*rule, *rule] {
	return func(yield func(a, b *rule) bool) {
		var allRules, complexRules []*rule
		for i := range r.wanted.rules {
			line := &r.wanted.rules[i]
			if line.isComplex() {
				complexRules = append(complexRules, line)
			}
			if line.affectsLookups() {
				allRules = append(allRules, line)
			}
		}
		var isMoved map[ruleID]bool // Of two swapped rules, at least one has moved.
		if r.wanted.hasOtherRules {
			isMoved = r.wanted.movedSince(r.current)
		}

		for _, line := range allRules {
			var others []*rule
			if line.isNetwork() && line.repeat == 0 {
				others = slices.Collect(r.wanted.largerNetworks(line.network))
			}
			mayHaveLostPlace := isMoved[line.ruleID] || r.haveTheyAdded(line.ruleID)
			if mayHaveLostPlace && line.isNetwork() {
				others = append(others, complexRules...)
			} else if mayHaveLostPlace {
				others = allRules
			}
			for _, other := range others {
				if !yield(line, other) {
					return
				}
			}
		}
	}
}
