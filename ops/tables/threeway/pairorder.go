package threeway

// Either edit of a base text, current or wanted, may have moved a rule. This file merges the order of two lines as if it were a value:
// the edit that has changed it wins.
//
// A line with an edited pattern is a replacement, and takes part with the place of the line that it replaces (places.go). So it follows a
// move of that line. Here, the current text has edited /@x/, while the wanted text has moved it down:
//
//	base     current     wanted   merged
//	/@x/ 2   /@[xy]/ 2   /^p/ 3   /^p/ 3
//	/^p/ 3   /^p/ 3      /@x/ 2   /@[xy]/ 2
//
// Invariant: a replacement is only a guess, so following its move never hides a rule, and never puts an order in doubt.

import "slices"

// orderFromTexts returns the order that the three texts together give two lines.
func (d *draft) orderFromTexts(a, b *draftLine) order {
	base := orderOfPlaces(a.inBase, b.inBase)
	current := orderOfPlaces(a.inCurrent, b.inCurrent)
	wanted := orderOfPlaces(a.inWanted, b.inWanted)
	merged := mergeOrders(base, current, wanted)

	byAuthor := orderByOnlyAuthor(a, b)
	if byAuthor == unordered || byAuthor == merged {
		return merged
	}

	// Only one edit has both lines. The other edit has the line that one of them replaces, and disagrees about the order.
	isClearMove := base != unordered && merged != inDoubt
	isLifted := slices.Contains(d.liftedAbove[a], b) || slices.Contains(d.liftedAbove[b], a) // The move would help to hide one.
	if isClearMove && !isLifted && !d.hidesEither(merged, a.rule, b.rule) {
		return merged
	}
	return byAuthor
}

// mergeOrders is the three-way merge of the order of two lines.
func mergeOrders(base, current, wanted order) order {
	switch {
	case current == inDoubt || wanted == inDoubt:
		return inDoubt
	case current == unordered && wanted == unordered:
		return base // Both lines may replace lines of the base.
	case current == unordered:
		return wanted
	case wanted == unordered:
		return current
	case wanted == base:
		return current // Only the current text can have changed the order.
	default:
		return wanted // It has changed the order, or the base has none. The wanted text is the later edit, so it wins.
	}
}

// hidesEither reports whether one of two rules never matches if they are in some order.
func (d *draft) hidesEither(proposed order, a, b *rule) bool {
	switch proposed {
	case aBeforeB:
		return d.covers(a, b)
	case bBeforeA:
		return d.covers(b, a)
	default:
		return false
	}
}

// orderByOnlyAuthor returns the order of two lines in the only edit that has both. They are unordered if both edits have them, or neither.
func orderByOnlyAuthor(a, b *draftLine) order {
	switch {
	case a.presence == onlyInWanted || b.presence == onlyInWanted:
		return orderInWanted(a, b)
	case a.presence == onlyInCurrent || b.presence == onlyInCurrent:
		return orderInCurrent(a, b)
	default:
		return unordered
	}
}

// orderInWanted returns the order of two lines in the wanted text. They are unordered if it lacks one, even if it has the line that this
// one replaces.
func orderInWanted(a, b *draftLine) order {
	if a.presence == onlyInCurrent || b.presence == onlyInCurrent {
		return unordered
	}
	return orderOfPlaces(a.inWanted, b.inWanted)
}

// orderInCurrent is orderInWanted for the current text.
func orderInCurrent(a, b *draftLine) order {
	if a.presence == onlyInWanted || b.presence == onlyInWanted {
		return unordered
	}
	return orderOfPlaces(a.inCurrent, b.inCurrent)
}
