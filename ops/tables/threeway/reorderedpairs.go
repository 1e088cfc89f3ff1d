package threeway

// lostplaces.go judges the pairs of rules that the wanted text has in another order than the current text. Trying every pair would take
// too long for a large table, so this file pairs each wanted rule only with those that can matter:
//
//	the rule                             is paired with
//	has moved                            all rules, because at least one of two swapped rules has moved
//	was added in the current text        the rules that only the wanted text has, because one of them may hide it
//	is for a network, such as 10.0.0.1   the networks that contain it, such as 10.0.0.0/8
//
// Invariant: the pairs include each one that lostplaces.go would report. Additional and repeated pairs only cost time.

import (
	"iter"
	"slices"
)

// reorderedPairs yields pairs of rules in the order of the wanted text. The current text has them in the opposite order, or lacks one.
func (r *Rules) reorderedPairs() iter.Seq2[*rule, *rule] {
	return func(yield func(upper, lower *rule) bool) {
		finder := r.newPartnerFinder()
		for _, line := range finder.all.rules {
			for _, partner := range finder.partnersOf(line) {
				upper, lower := line, partner
				if r.wanted.orderOf(line.ruleID, partner.ruleID) == bBeforeA {
					upper, lower = partner, line
				}
				if upper == lower || r.current.orderOf(upper.ruleID, lower.ruleID) == aBeforeB {
					continue
				}
				if !yield(upper, lower) {
					return
				}
			}
		}
	}
}

// A partnerFinder finds the wanted rules to pair with another.
type partnerFinder struct {
	*Rules
	all          ruleSet
	onlyInWanted ruleSet
	isMoved      map[ruleID]bool // nil if all wanted rules are networks, which are paired whether they have moved or not
}

func (r *Rules) newPartnerFinder() *partnerFinder {
	finder := &partnerFinder{Rules: r}
	for i := range r.wanted.rules {
		line := &r.wanted.rules[i]
		finder.all.add(line)
		if !r.current.has(line.ruleID) {
			finder.onlyInWanted.add(line)
		}
	}
	if r.wanted.hasNonNetworkRules {
		finder.isMoved = r.wanted.movedSince(r.current)
	}
	return finder
}

func (f *partnerFinder) partnersOf(line *rule) []*rule {
	var partners []*rule
	switch {
	case f.isMoved[line.ruleID]:
		partners = f.all.comparableWith(line)
	case f.isAddedInCurrent(line.ruleID):
		partners = f.onlyInWanted.comparableWith(line)
	}
	isFirstForNetwork := line.isNetwork() && line.repeat == 0 // A second rule for one network never matches.
	if isFirstForNetwork {
		partners = slices.Clip(partners) // Appending must not write into the ruleSet.
		partners = slices.AppendSeq(partners, f.wanted.largerNetworks(line.network))
	}
	return partners
}

// A ruleSet is a list of lines without comments and blank lines.
type ruleSet struct {
	rules           []*rule
	nonNetworkRules []*rule // a subset of rules
}

func (s *ruleSet) add(line *rule) {
	if line.affectsLookups() {
		s.rules = append(s.rules, line)
	}
	if line.isNonNetworkRule() {
		s.nonNetworkRules = append(s.nonNetworkRules, line)
	}
}

// comparableWith returns the rules to compare with a line. For a network it leaves out the other networks, which largerNetworks finds faster.
func (s *ruleSet) comparableWith(line *rule) []*rule {
	if line.isNetwork() {
		return s.nonNetworkRules
	}
	return s.rules
}
