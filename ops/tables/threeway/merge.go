package threeway

import "slices"

// This file merges two edits of one pattern table. Both started from the base version:
//
//   - "Our" edit has made the wanted version, which the caller would like to store.
//   - "Their" edit has made the current version, which is stored now.
//
// A rule is recognized in all versions by its ruleID: its pattern and the IF lines around it, but not its result. So a new result changes a
// rule, whereas a new pattern or another IF removes one rule and adds another. If both sides have changed a rule, that is a conflict, and
// their version wins. In this example they have deleted /a/ and added /c/, while we have changed both results:
//
//	base         current (theirs)   wanted (ours)     merged
//	/a/ REJECT   /b/ OK             /a/ REJECT spam   /b/ HOLD
//	/b/ OK       /c/ OK             /b/ HOLD          /c/ OK
//
// order.go puts the merged rules into their order.

// A Merge is the result of Rules.Merge.
type Merge struct {
	Text      []byte
	Conflicts []string // the patterns for which Text lacks our change

	leftOut   []*rule // our changes that Text lacks
	isRefused bool    // Text is the current version, because the changes cannot be combined
}

// Merge returns a text with the changes of both sides. If the order of two rules is in doubt, or the IF under which a rule belongs, the
// result is the current version, and all our changes are conflicts.
func (r *Rules) Merge() Merge {
	if r.wanted == r.base {
		return Merge{Text: r.current.source()}
	}
	if r.hasConflictOfConditions() {
		return r.refuse()
	}
	merged, ok := r.mergedText(r.winningRule)
	if !ok {
		return r.refuse()
	}
	conflicts := slices.DeleteFunc(r.ourPendingChanges(), func(ours *rule) bool { return !r.haveTheyChanged(ours.ruleID) })
	return Merge{Text: merged, Conflicts: patternsOf(conflicts), leftOut: conflicts}
}

// hasConflictOfConditions reports whether one side has put a rule under another IF, and the other side has changed anything. Such a rule
// has a new ruleID, so a change that the other side has made to it would be lost.
func (r *Rules) hasConflictOfConditions() bool {
	haveBothChanged := len(r.ourPendingChanges()) > 0 && r.haveTheyChangedAny()
	hasNewConditions := r.wanted.changesConditionsOf(r.base) || r.current.changesConditionsOf(r.base)
	return haveBothChanged && hasNewConditions
}

// refuse returns the Merge that keeps the current version. It reports our pending changes as conflicts, and also the rules that we have in
// another place, because we may have changed nothing but the order.
func (r *Rules) refuse() Merge {
	leftOut := r.ourPendingChanges()
	isListed := map[ruleID]bool{}
	for _, ours := range leftOut {
		isListed[ours.ruleID] = true
	}
	differsFromBase := r.wanted.movedSince(r.base)
	differsFromCurrent := r.wanted.movedSince(r.current)
	for i := range r.wanted.rules {
		ours := &r.wanted.rules[i]
		if !isListed[ours.ruleID] && (differsFromBase[ours.ruleID] || differsFromCurrent[ours.ruleID]) {
			leftOut = append(leftOut, ours)
		}
	}
	return Merge{Text: r.current.source(), Conflicts: patternsOf(leftOut), leftOut: leftOut, isRefused: true}
}

// winningRule returns their version of a rule if they have changed it, and otherwise ours. It returns nil if that side lacks the rule.
func (r *Rules) winningRule(id ruleID) *rule {
	if r.haveTheyChanged(id) {
		return r.current.find(id)
	}
	return r.wanted.find(id)
}

// haveTheyChanged reports whether they have added or removed a rule, or changed its result.
func (r *Rules) haveTheyChanged(id ruleID) bool {
	return !sameRule(r.base.find(id), r.current.find(id))
}

func (r *Rules) haveTheyChangedAny() bool {
	for line := range r.currentAndRemoved() {
		if r.haveTheyChanged(line.ruleID) {
			return true
		}
	}
	return false
}

// ourPendingChanges returns the rules that we have added, changed or removed, unless they have done the same.
func (r *Rules) ourPendingChanges() []*rule {
	var changes []*rule
	for i := range r.wanted.rules {
		wanted := &r.wanted.rules[i]
		if !sameRule(r.base.find(wanted.ruleID), wanted) && !sameRule(r.current.find(wanted.ruleID), wanted) {
			changes = append(changes, wanted)
		}
	}
	for i := range r.base.rules {
		base := &r.base.rules[i]
		if r.wanted.find(base.ruleID) == nil && r.current.find(base.ruleID) != nil {
			changes = append(changes, base)
		}
	}
	return changes
}

// patternsOf returns what some rules match, sorted and each once. Comments, IF and ENDIF have no pattern.
func patternsOf(rules []*rule) []string {
	var patterns []string
	for _, line := range rules {
		if line.pattern != "" {
			patterns = append(patterns, line.pattern)
		}
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}

// changesConditionsOf reports whether a text has put a rule of an earlier text under other IF lines.
func (t *text) changesConditionsOf(earlier *text) bool {
	isRemoved := map[string]bool{} // by pattern
	for _, line := range earlier.rules {
		if line.pattern != "" && t.find(line.ruleID) == nil {
			isRemoved[line.pattern] = true
		}
	}
	return slices.ContainsFunc(t.rules, func(line rule) bool { return isRemoved[line.pattern] && earlier.find(line.ruleID) == nil })
}

// interleave returns the rules of two texts in the order of interleavedIDs. choose returns the version to take of each rule, or nil to leave
// it out.
func interleave(first, second *text, choose func(ruleID) *rule) []*rule {
	var rules []*rule
	for _, id := range interleavedIDs(first, second) {
		if chosen := choose(id); chosen != nil {
			rules = append(rules, chosen)
		}
	}
	return rules
}

// interleavedIDs lists the rules of two texts in the order of the first. A rule that only the second has follows its nearest predecessor
// that both have.
func interleavedIDs(first, second *text) []ruleID {
	insertedBefore := insertions{}
	next := 0
	for _, line := range second.rules {
		position, isCommon := first.positions[line.ruleID]
		switch {
		case !isCommon:
			insertedBefore[next] = append(insertedBefore[next], line.ruleID)
		case line.affectsLookups():
			next = position + 1
		}
	}
	return first.idsWith(insertedBefore)
}

// join returns the lines of some rules, as they were written.
func join(rules []*rule) []byte {
	var joined []byte
	for _, line := range rules {
		joined = append(joined, line.source...)
	}
	return joined
}

// hasSameConditions reports whether each rule is under the same IF lines in a text that was joined from them as it was before.
func hasSameConditions(rules []*rule, joined *text) bool {
	return slices.EqualFunc(rules, joined.rules, func(before *rule, after rule) bool { return before.conditions == after.conditions })
}
