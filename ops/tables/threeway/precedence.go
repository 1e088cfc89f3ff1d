package threeway

// This file decides which of two lines of a merge must come first. The first of these rules that applies gives the answer:
//
//  1. If no key matches both lines, their order is free.
//  2. Of two new rules from different sides, the narrower comes first, because the wider one would hide it.
//  3. If both give the same answer, their order is free.
//  4. If one side has both lines, or the two sides agree, that order stays.
//  5. If the sides disagree, the one that has changed the order of the base wins. If the base lacks one of the lines, we win, because ours
//     is the later edit.
//
// A line whose pattern was edited counts as the line that it replaces (places.go). If the order of 4 or 5 hides a new rule, it is in doubt,
// unless whoever has added the rule has put it there. Two new rules that none of this decides stay as the draft has them.

// isFree is the answer for two lines that may come in either order.
const isFree = oneIsMissing

// requiredOrder returns the order that two lines must have in the merged text. Neither may be blank or a comment.
func (d *draft) requiredOrder(a, b *draftLine) order {
	if !d.mayOverlap(a.rule, b.rule) {
		return isFree
	}
	areFromDifferentSides := (a.isOnlyOurs && b.isOnlyTheirs) || (a.isOnlyTheirs && b.isOnlyOurs)
	if areFromDifferentSides {
		if byWidth := d.narrowerFirst(a.rule, b.rule); byWidth != isFree {
			return byWidth
		}
	}
	if givesSameAnswer(a.rule, b.rule) {
		return isFree
	}
	merged := d.orderOfSides(a, b)
	if (merged == aBeforeB && d.hidesNewRule(a, b)) || (merged == bBeforeA && d.hidesNewRule(b, a)) {
		return inDoubt
	}
	return merged
}

// narrowerFirst returns the order in which neither of two rules hides the other. It does so even if their results are equal, because a
// later edit may change the result of the narrower one.
func (d *draft) narrowerFirst(a, b *rule) order {
	aCoversB := d.covers(a, b)
	bCoversA := d.covers(b, a)
	switch {
	case aCoversB && bCoversA && !givesSameAnswer(a, b):
		return inDoubt
	case aCoversB && !bCoversA:
		return bBeforeA
	case bCoversA && !aCoversB:
		return aBeforeB
	default:
		return isFree
	}
}

// orderOfSides merges the orders that the three versions give two lines.
func (d *draft) orderOfSides(a, b *draftLine) order {
	base := orderOfPlaces(a.inBase, b.inBase)
	theirs := orderOfPlaces(a.inCurrent, b.inCurrent)
	ours := orderOfPlaces(a.inWanted, b.inWanted)
	merged := mergeOrders(base, theirs, ours)

	// An edited line follows a move of the line that it replaces. But it stays as its author has written it unless the versions show
	// such a move clearly, and following it hides no rule.
	written := orderByAuthor(a, b)
	if written == oneIsMissing || written == merged {
		return merged
	}
	wouldHide := (merged == aBeforeB && d.covers(a.rule, b.rule)) || (merged == bBeforeA && d.covers(b.rule, a.rule))
	if base == oneIsMissing || merged == inDoubt || wouldHide {
		return written
	}
	return merged
}

// mergeOrders is the three-way merge of the order of two lines.
func mergeOrders(base, theirs, ours order) order {
	switch {
	case theirs == inDoubt || ours == inDoubt:
		return inDoubt
	case theirs == oneIsMissing && ours == oneIsMissing:
		return base // Both lines may replace lines of the base.
	case theirs == oneIsMissing:
		return ours
	case ours == oneIsMissing || ours == base:
		return theirs
	default:
		return ours
	}
}

// orderByAuthor returns the order of two lines on the only side that has both. It is oneIsMissing if both sides have them, or neither.
func orderByAuthor(a, b *draftLine) order {
	switch {
	case a.isOnlyOurs || b.isOnlyOurs:
		return wantedOrder(a, b)
	case a.isOnlyTheirs || b.isOnlyTheirs:
		return currentOrder(a, b)
	default:
		return oneIsMissing
	}
}

// hidesNewRule reports whether the first line hides the second, which is new, although the side that has added it has not put it there.
func (d *draft) hidesNewRule(first, second *draftLine) bool {
	written := currentOrder(first, second)
	if second.isOnlyOurs {
		written = wantedOrder(first, second)
	}
	return written != aBeforeB && !d.base.has(second.ruleID) && d.covers(first.rule, second.rule)
}

// wantedOrder returns the order of two lines in the wanted text. The lines that they replace do not count.
func wantedOrder(a, b *draftLine) order {
	if a.isOnlyTheirs || b.isOnlyTheirs {
		return oneIsMissing
	}
	return orderOfPlaces(a.inWanted, b.inWanted)
}

// currentOrder is wantedOrder for the current text.
func currentOrder(a, b *draftLine) order {
	if a.isOnlyOurs || b.isOnlyOurs {
		return oneIsMissing
	}
	return orderOfPlaces(a.inCurrent, b.inCurrent)
}
