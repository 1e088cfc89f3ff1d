package threeway

// A rule is recognized by its pattern, so editing the pattern looks like removing one rule and adding another. Yet in a merge of two edits,
// current and wanted, the new rule must keep the place of the one that it replaces:
//
//	base        current         wanted        merged
//	/@a$/ ann   /@(a|b)$/ ann   /^pat@/ pat   /^pat@/ pat
//	                            /@a$/ ann     /@(a|b)$/ ann
//
// This file finds replacements as diff(1) would.
//
// Invariant: a new rule replaces a removed one only if both stand between the same two neighbours.

// replacements has, for each new rule of a text, the first and the last rule of an earlier text that it replaces, or the only one.
type replacements map[ruleID][]ruleID

// replacementsSince returns the rules of an earlier text that each new rule of t replaces.
func (t *text) replacementsSince(earlier *text) replacements {
	removedByGap := earlier.rulesMissingFrom(t)
	result := replacements{}
	for gap, added := range t.rulesMissingFrom(earlier) {
		removed := removedByGap[gap]
		if len(removed) == 0 {
			continue
		}
		for i, id := range added {
			if len(added) == len(removed) {
				result[id] = []ruleID{removed[i]} // Each line was edited in place.
			} else {
				result[id] = []ruleID{removed[0], removed[len(removed)-1]} // Lines were split or joined, so it may replace any of them.
			}
		}
	}
	return result
}

// A gap is the space between two rules that two texts have in common. The zero ruleID stands for the beginning or the end of the text.
type gap struct {
	above, below ruleID
}

// rulesMissingFrom returns the rules of t that another text lacks, by the gap in which they stand.
func (t *text) rulesMissingFrom(other *text) map[gap][]ruleID {
	byGap := map[gap][]ruleID{}
	var lastCommon ruleID
	var missing []ruleID
	for _, line := range t.rules {
		isCommon := line.affectsLookups() && other.has(line.ruleID)
		switch {
		case isCommon:
			if len(missing) > 0 {
				byGap[gap{above: lastCommon, below: line.ruleID}] = missing
			}
			lastCommon = line.ruleID
			missing = nil
		case line.pattern != "": // A comment, an IF or an ENDIF replaces nothing.
			missing = append(missing, line.ruleID)
		}
	}
	byGap[gap{above: lastCommon}] = missing
	return byGap
}

// A place is where a rule stands in one text. That is one position, or a range if the rule replaces several lines.
type place struct {
	exists      bool
	first, last int
}

// placeOf returns the place of a rule. If the text lacks the rule, it is the place of the rules that it replaces.
func (t *text) placeOf(id ruleID, replaced []ruleID) place {
	if position, found := t.positions[id]; found {
		return place{exists: true, first: position, last: position}
	}
	result := place{first: len(t.rules)}
	for _, old := range replaced {
		if position, found := t.positions[old]; found {
			result.exists = true
			result.first = min(result.first, position)
			result.last = max(result.last, position)
		}
	}
	return result
}

// orderOfPlaces returns the order of two rules in one text.
func orderOfPlaces(a, b place) order {
	switch {
	case !a.exists || !b.exists:
		return unordered
	case a == b:
		return unordered // Both replace the same lines.
	case a.last < b.first:
		return aBeforeB
	case b.last < a.first:
		return bBeforeA
	default:
		return inDoubt // One stands among the lines that the other replaces.
	}
}
