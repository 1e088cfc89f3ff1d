package threeway

// A draft lists the lines of a merge in a first order, which order.go then corrects. It is normally the order of the wanted text. A line that
// only they have follows its predecessor, and also our new rules at that place, because ours is the later edit:
//
//	base   current (theirs)   wanted (ours)   draft
//	/a/    /a/                /a/             /a/
//	/z/    /t/                /o/             /o/
//	       /z/                /z/             /t/
//	                                          /z/

import (
	"net/netip"
	"slices"
)

// A draftLine is a line of the merged text.
type draftLine struct {
	*rule
	index int // in draft.lines

	inBase, inCurrent, inWanted place

	isOnlyOurs   bool // the current text lacks the line
	isOnlyTheirs bool // the wanted text lacks the line
	isSettled    bool // both texts have the line, and all such lines are in the same order in both
}

type draft struct {
	*Rules
	lines []*draftLine
	byID  map[ruleID]*draftLine

	// These indexes keep the sort of a large table from comparing every pair of lines. They have no comments or blank lines.
	unsettled   []*draftLine
	complex     []*draftLine
	overlapping map[*draftLine][]*draftLine // for a network, the other networks that contain it or that it contains
}

// newDraft returns the draft of a merge. pick returns the version to take of each rule, or nil to leave it out.
func (r *Rules) newDraft(pick func(ruleID) *rule) *draft {
	replacedByUs := r.wanted.replacedRules(r.base)
	replacedByThem := r.current.replacedRules(r.base)
	var isMoved map[ruleID]bool
	if r.wanted.hasOtherRules || r.current.hasOtherRules {
		isMoved = r.wanted.movedSince(r.current)
	}

	d := &draft{Rules: r, byID: map[ruleID]*draftLine{}}
	for _, id := range r.draftOrder(replacedByUs) {
		picked := pick(id)
		if picked == nil {
			continue
		}
		line := &draftLine{
			rule:         picked,
			index:        len(d.lines),
			isOnlyOurs:   r.current.find(id) == nil,
			isOnlyTheirs: r.wanted.find(id) == nil,
		}
		var replaced []ruleID
		switch {
		case line.isOnlyOurs:
			replaced = replacedByUs[id]
		case line.isOnlyTheirs:
			replaced = replacedByThem[id]
		default:
			line.isSettled = !isMoved[id]
		}
		if line.isNetwork() && !slices.ContainsFunc(replaced, func(old ruleID) bool { return old.network.Overlaps(id.network) }) {
			replaced = nil // The order of the old network among others says nothing about a network with other addresses.
		}
		line.inBase = r.base.placeOf(id, replaced)
		line.inCurrent = r.current.placeOf(id, replaced)
		line.inWanted = r.wanted.placeOf(id, replaced)
		d.lines = append(d.lines, line)
		d.byID[id] = line
	}
	d.buildIndexes()
	return d
}

// draftOrder returns the lines of both sides, including those that one side has removed.
func (r *Rules) draftOrder(replacedByUs map[ruleID][]ruleID) []ruleID {
	if r.prefersTheirOrder() {
		return interleavedIDs(r.current, r.wanted)
	}

	// A rule that we have replaced is found at the position of its replacement.
	replacementAt := map[ruleID]int{}
	for position, ours := range r.wanted.rules {
		for _, id := range replacedByUs[ours.ruleID] {
			replacementAt[id] = position
		}
	}

	insertedBefore := map[int][]ruleID{} // by position in the wanted text
	next := r.skipOurNewRules(0, replacedByUs)
	for _, theirs := range r.current.rules {
		position, isFound := r.wanted.positions[theirs.ruleID]
		if !isFound {
			insertedBefore[next] = append(insertedBefore[next], theirs.ruleID)
			position, isFound = replacementAt[theirs.ruleID]
		}
		if isFound && theirs.affectsLookups() {
			next = r.skipOurNewRules(position+1, replacedByUs)
		}
	}

	ids := insertedBefore[0]
	for position, ours := range r.wanted.rules {
		ids = append(ids, ours.ruleID)
		ids = append(ids, insertedBefore[position+1]...)
	}
	return ids
}

// prefersTheirOrder reports whether only they have moved rules, so that the draft starts from their text. A text of networks alone never
// does: an earlier merge may have moved an exception above a ban, and order.go keeps each move of a network that affects a lookup.
func (r *Rules) prefersTheirOrder() bool {
	return r.current.hasOtherRules && len(r.current.movedSince(r.base)) > 0 && len(r.wanted.movedSince(r.base)) == 0
}

// skipOurNewRules returns the position after the rules that we have inserted at a position of the wanted text.
func (r *Rules) skipOurNewRules(start int, replacedByUs map[ruleID][]ruleID) int {
	end := start
	for position := start; position < len(r.wanted.rules); position++ {
		ours := &r.wanted.rules[position]
		if !ours.affectsLookups() {
			continue
		}
		replacesCurrentRule := slices.ContainsFunc(replacedByUs[ours.ruleID], r.current.has)
		if r.base.has(ours.ruleID) || r.current.has(ours.ruleID) || replacesCurrentRule {
			break
		}
		end = position + 1
	}
	return end
}

func (d *draft) buildIndexes() {
	byNetwork := map[netip.Prefix][]*draftLine{}
	for _, line := range d.lines {
		if line.isNetwork() {
			byNetwork[line.network] = append(byNetwork[line.network], line)
		}
		if line.isComplex() {
			d.complex = append(d.complex, line)
		}
		if line.affectsLookups() && !line.isSettled {
			d.unsettled = append(d.unsettled, line)
		}
	}

	prefixLengths := slices.Concat(d.current.prefixLengths, d.wanted.prefixLengths)
	slices.Sort(prefixLengths)
	prefixLengths = slices.Compact(prefixLengths)
	d.overlapping = map[*draftLine][]*draftLine{}
	for _, inner := range d.lines {
		for _, bits := range prefixLengths {
			if !inner.isNetwork() || bits > inner.network.Bits() {
				break
			}
			for _, outer := range byNetwork[netip.PrefixFrom(inner.network.Addr(), bits).Masked()] {
				if outer != inner {
					d.overlapping[inner] = append(d.overlapping[inner], outer)
					d.overlapping[outer] = append(d.overlapping[outer], inner)
				}
			}
		}
	}
}
