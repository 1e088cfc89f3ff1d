package threeway

import "slices"

// This file merges the changes that both sides have made to a pattern table. Like a key of a hash table, a pattern that both sides have
// changed is a conflict, and theirs wins. In this example they have deleted /a/ and added /c/, while we have reworded both rules:
//
//	base         current    wanted            merged
//	/a/ REJECT   /b/ OK     /a/ REJECT spam   /b/ HOLD
//	/b/ OK       /c/ OK     /b/ HOLD          /c/ OK
//
// One of the two texts supplies the order, and the rules that only the other has are inserted after their predecessors.

// A Merge is the result of Rules.Merge.
type Merge struct {
	Text      []byte
	Conflicts []string // the patterns for which Text lacks our change

	isRefused bool // Text is the current one, because the changes cannot be combined
}

// Merge returns a text with the changes of both sides. If nobody can tell under which IF a rule belongs, the result is the current text,
// and all our changes are conflicts.
func (r *Rules) Merge() Merge {
	onlyWeHaveMoved := len(r.wanted.movedSince(r.base)) > 0 && len(r.current.movedSince(r.base)) == 0
	isOrderedAlike := len(r.current.movedSince(r.wanted)) == 0
	if onlyWeHaveMoved || isOrderedAlike {
		return r.mergeInOrder(r.wanted, r.current)
	}
	return r.mergeInOrder(r.current, r.wanted)
}

// mergeInOrder is Merge with the order of the first text.
func (r *Rules) mergeInOrder(first, second *text) Merge {
	merged := interleave(first, second, func(id ruleID) *rule {
		if r.isTheirs(id) {
			return r.current.find(id)
		}
		return r.wanted.find(id)
	})
	text := join(merged)

	pending := r.ourPendingChanges()
	haveBothChanged := len(pending) > 0 && slices.ContainsFunc(slices.Concat(r.base.rules, r.current.rules), func(line rule) bool {
		return r.isTheirs(line.ruleID)
	})
	hasNewConditions := r.wanted.changesConditionsOf(r.base) || r.current.changesConditionsOf(r.base)
	if haveBothChanged && hasNewConditions || !hasSameConditions(merged, parse(r.typ, text)) {
		current := interleave(r.current, r.current, r.current.find)
		return Merge{Text: join(current), Conflicts: patternsOf(pending), isRefused: true}
	}
	conflicting := slices.DeleteFunc(pending, func(ours *rule) bool { return !r.isTheirs(ours.ruleID) })
	return Merge{Text: text, Conflicts: patternsOf(conflicting)}
}

// isTheirs reports whether they have added, changed or removed a rule.
func (r *Rules) isTheirs(id ruleID) bool {
	return !sameRule(r.base.find(id), r.current.find(id))
}

// ourPendingChanges returns the rules that we have added or changed, unless the current text has them, and those that we have removed.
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

// interleave returns the rules of two texts in the order of the first. A rule that only the second has follows its nearest predecessor that
// both have. choose returns the version to take of each rule, or nil to leave it out.
func interleave(first, second *text, choose func(ruleID) *rule) []*rule {
	insertedBefore := map[int][]ruleID{} // by position in first
	next := 0
	for _, line := range second.rules {
		position, isCommon := first.positions[line.ruleID]
		switch {
		case !isCommon:
			insertedBefore[next] = append(insertedBefore[next], line.ruleID)
		case !line.isBlank() && !line.isComment():
			next = position + 1
		}
	}

	order := insertedBefore[0]
	for position, line := range first.rules {
		order = append(order, line.ruleID)
		order = append(order, insertedBefore[position+1]...)
	}
	var rules []*rule
	for _, id := range order {
		if chosen := choose(id); chosen != nil {
			rules = append(rules, chosen)
		}
	}
	return rules
}

func join(rules []*rule) []byte {
	var text []byte
	for _, line := range rules {
		text = append(text, line.source...)
	}
	return text
}

// hasSameConditions reports whether each rule is under the same IF lines in a text that was joined from them as it was before.
func hasSameConditions(rules []*rule, joined *text) bool {
	return slices.EqualFunc(rules, joined.rules, func(before *rule, after rule) bool { return before.conditions == after.conditions })
}
