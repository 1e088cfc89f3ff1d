package threeway

// A merge combines two edits of a base text, called current and wanted. precedence.go compares two rules at a time, but several rules can
// hide a new one together. This file finds such a rule in a sorted merge, and looks for an order in which it can match:
//
//	current           wanted               merged
//	/^(hr|jobs)@/ 1   /^h/ 2               /^(hr|jobs)@/ 1
//	                  /^j/ 3               /^h/ 2
//	                                       /^j/ 3
//
//	10.0.0.0/24 OK    10.0.0.0/25 HOLD     none, because any order hides a rule
//	                  10.0.0.128/25 HOLD
//
// Invariant: a new rule that matches some key in its own edit still does so in the merge, unless the rules that the merge has put above it
// all give the same answer.

import (
	"cmp"
	"math/big"
	"net/netip"
	"slices"

	"postraft/dict/pattern"
)

// maxOrdersTried limits the time of a merge. After that many orders, it is in doubt.
const maxOrdersTried = 100

// sortWithoutHiding returns the lines in an order that hides no new rule. ok is false if it finds none.
//
// A hidden rule must precede at least one of the rules that the merge has put above it. So each of them is tried, from the top.
func (d *draft) sortWithoutHiding() (sorted []*draftLine, ok bool) {
	d.ordersTried++
	if d.ordersTried > maxOrdersTried {
		return nil, false
	}
	sorted, ok = d.sort()
	if !ok {
		return nil, false
	}
	hidden, intruders := d.findHiddenRule(sorted)
	if hidden == nil {
		return sorted, true
	}
	for _, intruder := range intruders {
		earlier := d.liftedAbove[intruder]
		d.liftedAbove[intruder] = append(earlier, hidden)
		if sorted, ok = d.sortWithoutHiding(); ok {
			return sorted, true
		}
		d.liftedAbove[intruder] = earlier
	}
	return nil, false
}

// findHiddenRule returns the first new rule that an order hides, or nil. Its intruders are the rules that overlap it, and precede it in
// that order but not in its own edit.
func (d *draft) findHiddenRule(sorted []*draftLine) (hidden *draftLine, intruders []*draftLine) {
	positions := make([]int, len(sorted)) // by index in the draft
	for position, line := range sorted {
		positions[line.index] = position
	}
	for _, line := range sorted {
		if line.pattern == "" || d.base.has(line.ruleID) {
			continue
		}
		var above []*rule
		intruders = nil
		for _, other := range d.candidates.toPrecede(line, 0) {
			if positions[other.index] >= positions[line.index] || !d.competes(other.rule, line.rule) {
				continue
			}
			above = append(above, other.rule)
			if d.editWith(line).orderOf(other.ruleID, line.ruleID) != aBeforeB {
				intruders = append(intruders, other)
			}
		}
		changesAnswer := slices.ContainsFunc(intruders, func(other *draftLine) bool { return !givesSameAnswer(other.rule, line.rule) })
		if changesAnswer && d.coverTogether(above, line.rule) && !d.isHiddenIn(d.editWith(line), line.rule) {
			slices.SortFunc(intruders, func(a, b *draftLine) int { return cmp.Compare(positions[a.index], positions[b.index]) })
			return line, intruders
		}
	}
	return nil, nil
}

// competes reports whether a line may answer a key of a rule. A comment, an IF and an ENDIF answer nothing.
func (r *Rules) competes(line, with *rule) bool {
	return line.pattern != "" && r.mayOverlap(line, with)
}

// editWith returns the text that has added a line. If both have, the current text was first.
func (d *draft) editWith(line *draftLine) *text {
	if line.presence == onlyInWanted {
		return d.wanted
	}
	return d.current
}

// isHiddenIn reports whether a rule of a text matches nothing there.
func (r *Rules) isHiddenIn(edit *text, line *rule) bool {
	var above []*rule
	for position := range edit.positions[line.ruleID] {
		if other := &edit.rules[position]; r.competes(other, line) {
			above = append(above, other)
		}
	}
	return r.coverTogether(above, line)
}

// coverTogether reports whether the inner rule never matches if it follows some rules that may overlap it. As in overlap.go, the answer is
// exact for networks, and otherwise an estimate.
func (r *Rules) coverTogether(outer []*rule, inner *rule) bool {
	if inner.isNetwork() && !slices.ContainsFunc(outer, (*rule).isNonNetworkRule) {
		return countAddresses(outer).Cmp(sizeOf(inner.network)) >= 0
	}
	var scopes []*pattern.Scope
	for _, line := range outer {
		scopes = append(scopes, r.scopeOf(line))
	}
	return r.scopeOf(inner).IsCoveredBy(scopes)
}

// countAddresses returns how many different addresses some rules for networks match.
func countAddresses(rules []*rule) *big.Int {
	// In this order, a network directly precedes those that it contains.
	byAddress := slices.SortedFunc(slices.Values(rules), func(a, b *rule) int {
		return cmp.Or(a.network.Addr().Compare(b.network.Addr()), cmp.Compare(a.network.Bits(), b.network.Bits()))
	})
	count := new(big.Int)
	var lastCounted netip.Prefix
	for _, line := range byAddress {
		if !lastCounted.Overlaps(line.network) {
			count.Add(count, sizeOf(line.network))
			lastCounted = line.network
		}
	}
	return count
}

func sizeOf(network netip.Prefix) *big.Int {
	return new(big.Int).Lsh(big.NewInt(1), uint(network.Addr().BitLen()-network.Bits()))
}
