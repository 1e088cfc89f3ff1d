package threeway

// In a pattern table the first matching rule wins, so a rule hides a narrower one below it. A merge combines two edits of a base text,
// called current and wanted, and must not hide a rule by accident. This file decides which of two lines of the merge must come first:
//
//	base      current               wanted         merged
//	(empty)   192.0.2.0/24 REJECT   192.0.2.7 OK   192.0.2.7 OK
//	                                               192.0.2.0/24 REJECT
//
// Invariant: a new rule is put below a rule that hides it only if its author has written the two in that order.

import "slices"

// requiredOrder returns the order that two lines must have in the merged text. Neither may be blank or a comment. Lines that are
// unordered may stay as the draft has them.
func (d *draft) requiredOrder(a, b *draftLine) order {
	if !d.mayOverlap(a.rule, b.rule) {
		return unordered // No key matches both.
	}
	if areFromDifferentEdits(a, b) {
		if byWidth := d.narrowerFirst(a.rule, b.rule); byWidth != unordered {
			return byWidth
		}
		if d.isNewCatchAllFor(a, b) {
			return bBeforeA
		}
		if d.isNewCatchAllFor(b, a) {
			return aBeforeB
		}
	}
	if givesSameAnswer(a.rule, b.rule) {
		return unordered // It makes no difference which of them matches.
	}

	fromTexts := d.orderFromTexts(a, b)
	if fromTexts == aBeforeB && d.hidesNewRule(a, b) {
		return inDoubt
	}
	if fromTexts == bBeforeA && d.hidesNewRule(b, a) {
		return inDoubt
	}
	return fromTexts
}

// areFromDifferentEdits reports whether only the current text has one line, and only the wanted text the other. No author has then seen
// both, as in the example above.
func areFromDifferentEdits(a, b *draftLine) bool {
	return a.presence != inBoth && b.presence != inBoth && a.presence != b.presence
}

// narrowerFirst returns the order in which neither of two rules hides the other. It does so even if their results are equal, because a
// later edit may change the result of the narrower one.
func (d *draft) narrowerFirst(a, b *rule) order {
	aCoversB := d.covers(a, b)
	bCoversA := d.covers(b, a)
	matchSameKeys := aCoversB && bCoversA
	switch {
	case matchSameKeys && givesSameAnswer(a, b):
		return unordered
	case matchSameKeys:
		return inDoubt // Whichever comes first hides the other.
	case aCoversB:
		return bBeforeA
	case bCoversA:
		return aBeforeB
	default:
		return unordered
	}
}

// isNewCatchAllFor reports whether one rule takes any local part of a domain in which another names particular ones. It is false if that
// was already so with a line that either replaces, because an author has then seen the pair, and has chosen its order.
func (d *draft) isNewCatchAllFor(wide, particular *draftLine) bool {
	if !d.isCatchAllFor(wide.rule, particular.rule) {
		return false
	}
	wasCatchAll := func(old ruleID) bool { return d.isCatchAllFor(d.base.find(old), particular.rule) }
	wasParticular := func(old ruleID) bool { return d.isCatchAllFor(wide.rule, d.base.find(old)) }
	hasChosenOrder := d.orderFromTexts(wide, particular) != unordered
	return !hasChosenOrder || !slices.ContainsFunc(wide.replaced, wasCatchAll) && !slices.ContainsFunc(particular.replaced, wasParticular)
}

// hidesNewRule reports whether putting upper above lower hides a new rule, which the author of that rule has not done.
func (d *draft) hidesNewRule(upper, lower *draftLine) bool {
	isNew := !d.base.has(lower.ruleID)
	if !isNew {
		return false
	}
	byAuthor := orderInCurrent(upper, lower)
	if lower.presence == onlyInWanted {
		byAuthor = orderInWanted(upper, lower)
	}
	isIntended := byAuthor == aBeforeB
	return !isIntended && d.covers(upper.rule, lower.rule)
}
