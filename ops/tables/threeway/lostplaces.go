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
		var all, onlyWanted ruleSet
		for i := range r.wanted.rules {
			line := &r.wanted.rules[i]
			all.add(line)
			if !r.current.has(line.ruleID) {
				onlyWanted.add(line)
			}
		}
		var isMoved map[ruleID]bool // Of two swapped rules, at least one has moved.
		if r.wanted.hasOtherRules {
			isMoved = r.wanted.movedSince(r.current)
		}

		for _, line := range all.rules {
			var others []*rule
			if isMoved[line.ruleID] {
				others = all.comparableWith(line)
			} else if r.haveTheyAdded(line.ruleID) {
				others = onlyWanted.comparableWith(line)
			}
			if line.isNetwork() && line.repeat == 0 {
				others = slices.AppendSeq(slices.Clip(others), r.wanted.largerNetworks(line.network))
			}
			for _, other := range others {
				if !yield(line, other) {
					return
				}
			}
		}
	}
}

// A ruleSet has the lines that affect lookups among those that were added to it.
type ruleSet struct {
	rules   []*rule
	complex []*rule // those of rules that are not for one network
}

func (s *ruleSet) add(line *rule) {
	if line.affectsLookups() {
		s.rules = append(s.rules, line)
	}
	if line.isComplex() {
		s.complex = append(s.complex, line)
	}
}

// comparableWith returns the rules to compare with a line. For a network it leaves out the other networks, which largerNetworks finds faster.
func (s *ruleSet) comparableWith(line *rule) []*rule {
	if line.isNetwork() {
		return s.complex
	}
	return s.rules
}
