package threeway

// A rule whose pattern was edited has a new ruleID, so the other versions lack it. Yet it must keep the place of the line that it replaces:
//
//	base        current (theirs)   wanted (ours)   merged
//	/@a$/ ann   /@(a|b)$/ ann      /^pat@/ pat     /^pat@/ pat
//	                               /@a$/ ann       /@(a|b)$/ ann
//
// This file finds such replacements as diff(1) would: new rules that stand between the same neighbours as some removed ones.

// A place is where a rule stands in one version. That is one position, or a range if the rule replaces several lines.
type place struct {
	exists      bool
	first, last int
}

// orderOfPlaces returns the order of two rules in one version. Two rules that replace the same lines have none.
func orderOfPlaces(a, b place) order {
	switch {
	case !a.exists || !b.exists || a == b:
		return oneIsMissing
	case a.last < b.first:
		return aBeforeB
	case b.last < a.first:
		return bBeforeA
	default:
		return inDoubt
	}
}

// placeOf returns the place of a rule. If the text lacks the rule, it is the place of those that the rule replaces.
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

// replacedRules returns the rules of an earlier text that each new rule of t replaces. If as many rules were added as removed, they are
// paired in order. Otherwise each new rule may replace any from the first to the last removed one, and has these two.
func (t *text) replacedRules(earlier *text) map[ruleID][]ruleID {
	removedByGap := earlier.rulesMissingFrom(t)
	replaced := map[ruleID][]ruleID{}
	for between, added := range t.rulesMissingFrom(earlier) {
		removed := removedByGap[between]
		if len(removed) == 0 {
			continue
		}
		for i, id := range added {
			if len(added) == len(removed) {
				replaced[id] = []ruleID{removed[i]}
			} else {
				replaced[id] = []ruleID{removed[0], removed[len(removed)-1]}
			}
		}
	}
	return replaced
}

// A gap is the space between two rules that two versions have in common. The zero ruleID stands for the beginning or the end of the text.
type gap struct {
	after, before ruleID
}

// rulesMissingFrom returns the rules of t that another text lacks, by the gap in which they stand.
func (t *text) rulesMissingFrom(other *text) map[gap][]ruleID {
	byGap := map[gap][]ruleID{}
	var previous ruleID
	var missing []ruleID
	for _, line := range t.rules {
		if line.affectsLookups() && other.has(line.ruleID) {
			if len(missing) > 0 {
				byGap[gap{after: previous, before: line.ruleID}] = missing
			}
			previous = line.ruleID
			missing = nil
		} else if line.pattern != "" {
			missing = append(missing, line.ruleID)
		}
	}
	byGap[gap{after: previous}] = missing
	return byGap
}
