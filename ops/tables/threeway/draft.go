package threeway

// A merge combines two edits of a base text, called current and wanted. To sort its lines, order.go must know where each of them stands in
// all three texts. A draft collects that. Here, the wanted text has replaced /a/ with /b/, and the current text has added /t/:
//
//	position   base   current   wanted      draft   presence        inBase   inCurrent   inWanted
//	0          /a/    /a/       /b/         /b/     onlyInWanted    0        0           0
//	1          /z/    /t/       /z/         /t/     onlyInCurrent   none     1           none
//	2                 /z/                   /z/     inBoth          1        2           1
//
// In a text that lacks it, /b/ has the place of /a/, which it replaces (places.go).
//
// Invariant: a draft has each line of the merged text exactly once. Only their order is preliminary (draftorder.go).

import "slices"

// A draft is a merged text before it is sorted.
type draft struct {
	*Rules
	lines      []*draftLine
	byID       map[ruleID]*draftLine
	candidates *candidateIndex

	// These belong to the search in hiddenrules.go.
	liftedAbove map[*draftLine][]*draftLine // the rules that must precede a line, or they would be hidden
	ordersTried int
}

// A draftLine is a line of the merged text.
type draftLine struct {
	*rule
	index    int // in draft.lines
	presence presence
	replaced []ruleID // the rules of the base whose place it has

	inBase, inCurrent, inWanted place
}

// A presence says which of the two edits have a line.
type presence int

const (
	inBoth presence = iota
	onlyInCurrent
	onlyInWanted
)

// newDraft returns the draft of a merge. pick returns the version to take of each rule, or nil to leave it out.
func (r *Rules) newDraft(pick func(ruleID) *rule) *draft {
	replacedInCurrent := r.current.replacementsSince(r.base)
	replacedInWanted := r.wanted.replacementsSince(r.base)

	d := &draft{Rules: r, byID: map[ruleID]*draftLine{}, liftedAbove: map[*draftLine][]*draftLine{}}
	for _, id := range r.draftOrder(replacedInWanted) {
		picked := pick(id)
		if picked == nil {
			continue
		}
		line := r.newDraftLine(picked, replacedInCurrent, replacedInWanted)
		line.index = len(d.lines)
		d.lines = append(d.lines, line)
		d.byID[id] = line
	}
	d.candidates = r.newCandidateIndex(d.lines)
	return d
}

// newDraftLine finds the places of a rule in the three texts.
func (r *Rules) newDraftLine(picked *rule, replacedInCurrent, replacedInWanted replacements) *draftLine {
	id := picked.ruleID
	presence := r.presenceOf(id)
	var replaced []ruleID
	switch presence {
	case onlyInCurrent:
		replaced = replacedInCurrent[id]
	case onlyInWanted:
		replaced = replacedInWanted[id]
	}
	if !inheritsPlace(picked, replaced) {
		replaced = nil
	}
	return &draftLine{
		rule:      picked,
		presence:  presence,
		replaced:  replaced,
		inBase:    r.base.placeOf(id, replaced),
		inCurrent: r.current.placeOf(id, replaced),
		inWanted:  r.wanted.placeOf(id, replaced),
	}
}

// presenceOf returns the presence of a line that at least one edit has.
func (r *Rules) presenceOf(id ruleID) presence {
	switch {
	case !r.current.has(id):
		return onlyInWanted
	case !r.wanted.has(id):
		return onlyInCurrent
	default:
		return inBoth
	}
}

// inheritsPlace reports whether a rule takes the place of the rules that it replaces. A network must overlap one of them: where
// 10.0.0.0/8 has stood says nothing about where 192.0.2.0/24 belongs.
func inheritsPlace(replacement *rule, replaced []ruleID) bool {
	if !replacement.isNetwork() {
		return true
	}
	return slices.ContainsFunc(replaced, func(old ruleID) bool { return old.network.Overlaps(replacement.network) })
}
