package threeway

// A merge combines two edits of a base text, called current and wanted. Most of its lines could stand anywhere without changing a lookup,
// but people expect them where they have written them. This file chooses that preliminary order, and order.go corrects it where it must.
//
// It starts from the wanted text, and inserts each line that only the current text has below the rule that precedes it there. If both have
// added a rule at one place, the wanted rule comes first, because it is the later edit:
//
//	base   current   wanted   draft
//	/a/    /a/       /a/      /a/
//	/z/    /c/       /w/      /w/
//	       /z/       /z/      /c/
//	                          /z/
//
// If the wanted text has replaced the preceding rule, as /a/ with /b/ here, the line goes below the replacement:
//
//	base   current   wanted   draft
//	/a/    /a/       /b/      /a/   (newDraft leaves it out)
//	/z/    /c/       /z/      /b/
//	       /z/                /c/
//	                          /z/
//
// Invariant: the result has each line of either edit exactly once.

import "slices"

// draftOrder returns the lines of both edits, including those that one of them has removed.
func (r *Rules) draftOrder(replacedInWanted replacements) []ruleID {
	if r.startsFromCurrent() {
		return interleavedIDs(r.current, r.wanted)
	}
	return r.wanted.idsWith(r.insertionsIntoWanted(replacedInWanted))
}

// startsFromCurrent reports whether the two edits swap their roles, because only the current text has moved rules.
//
// A current text of networks alone never counts. Its moves may be those of an earlier merge, which has put an exception above a ban, and
// order.go keeps each move of a network that affects a lookup anyway.
func (r *Rules) startsFromCurrent() bool {
	if !r.current.hasNonNetworkRules {
		return false
	}
	return len(r.current.movedSince(r.base)) > 0 && len(r.wanted.movedSince(r.base)) == 0
}

// insertions has the lines to insert above each position of a text. The position after its last line stands for the end.
type insertions map[int][]ruleID

// insertionsIntoWanted returns where the lines that only the current text has belong in the wanted text.
func (r *Rules) insertionsIntoWanted(replacedInWanted replacements) insertions {
	replacementAt := r.wanted.positionsOfReplacements(replacedInWanted)
	result := insertions{}
	insertAt := r.skipAddedInWanted(0, replacedInWanted)
	for _, line := range r.current.rules {
		position, isInWanted := r.wanted.positions[line.ruleID]
		isReplaced := false
		if !isInWanted {
			result[insertAt] = append(result[insertAt], line.ruleID)
			position, isReplaced = replacementAt[line.ruleID]
		}
		if line.affectsLookups() && (isInWanted || isReplaced) {
			insertAt = r.skipAddedInWanted(position+1, replacedInWanted)
		}
	}
	return result
}

// positionsOfReplacements returns, for each rule that the text has replaced, the position of its last replacement.
func (t *text) positionsOfReplacements(replaced replacements) map[ruleID]int {
	positions := map[ruleID]int{}
	for position, line := range t.rules {
		for _, old := range replaced[line.ruleID] {
			positions[old] = position
		}
	}
	return positions
}

// skipAddedInWanted returns the position after the rules that the wanted text has added at start, or start if there are none. A comment
// below the last of them is not skipped, because it belongs to the next rule.
func (r *Rules) skipAddedInWanted(start int, replacedInWanted replacements) int {
	end := start
	for position := start; position < len(r.wanted.rules); position++ {
		line := &r.wanted.rules[position]
		if !line.affectsLookups() {
			continue
		}
		isNew := !r.base.has(line.ruleID) && !r.current.has(line.ruleID)
		replacesCurrentRule := slices.ContainsFunc(replacedInWanted[line.ruleID], r.current.has)
		if !isNew || replacesCurrentRule {
			break
		}
		end = position + 1
	}
	return end
}

// idsWith returns the lines of the text together with some inserted ones.
func (t *text) idsWith(inserted insertions) []ruleID {
	var ids []ruleID
	for position, line := range t.rules {
		ids = append(ids, inserted[position]...)
		ids = append(ids, line.ruleID)
	}
	return append(ids, inserted[len(t.rules)]...)
}
