package threeway

// This file puts the rules of a merge into their order. The first matching rule wins, so a wrong order can hide a rule:
//
//	base        current (theirs)      wanted (ours)     merged
//	(empty)     192.0.2.0/24 REJECT   192.0.2.7 OK      192.0.2.7 OK
//	                                                    192.0.2.0/24 REJECT
//
// It is a topological sort. The lines are taken in the order of the draft (draft.go), but before a line is written, all lines that must
// precede it (precedence.go) are written. If that leads back to the same line, no order satisfies both sides.
//
// Invariant: a rule that one side has added, and that matches there, is not hidden by a rule of the other side, nor by several
// (hiddenrules.go). Otherwise the order is in doubt, and there is no merged text.

import (
	"cmp"
	"slices"
)

// mergedText returns the text of a merge. pick returns the version to take of each rule, or nil to leave it out. ok is false if the order
// is in doubt.
func (r *Rules) mergedText(pick func(ruleID) *rule) (merged []byte, ok bool) {
	sorted, ok := r.newDraft(pick).sortWithoutHiding()
	if !ok {
		return nil, false
	}
	var rules []*rule
	for _, line := range sorted {
		rules = append(rules, line.rule)
	}
	merged = join(rules)

	// Only parsing the result shows whether a rule of one side has ended up inside an IF block of the other.
	return merged, hasSameConditions(rules, parse(r.typ, merged))
}

// sort returns the lines in an order that satisfies each pair of them. ok is false if there is none.
func (d *draft) sort() (sorted []*draftLine, ok bool) {
	s := sorter{draft: d, progress: make([]progress, len(d.lines))}
	for i, line := range d.lines {
		s.firstUnwritten = i
		if !s.write(line) {
			return nil, false
		}
	}
	return s.sorted, true
}

type progress int

const (
	unvisited progress = iota
	waitingForPredecessors
	written
)

type sorter struct {
	draft          *draft
	progress       []progress // by index in the draft
	firstUnwritten int        // all lines before this index are written
	sorted         []*draftLine
}

// write appends a line to the result, after those that must precede it. It returns false if the order is in doubt.
func (s *sorter) write(line *draftLine) bool {
	switch s.progress[line.index] {
	case written:
		return true
	case waitingForPredecessors:
		return false
	}
	s.progress[line.index] = waitingForPredecessors
	predecessors, ok := s.draft.predecessorsOf(line, s.firstUnwritten)
	if !ok {
		return false
	}
	for _, predecessor := range predecessors {
		if !s.write(predecessor) {
			return false
		}
	}

	// A rule that moves up takes the comment above it along.
	start := line.index
	for start > 0 && s.draft.lines[start-1].isComment() && s.progress[start-1] == unvisited {
		start--
	}
	for _, next := range s.draft.lines[start : line.index+1] {
		s.progress[next.index] = written
		s.sorted = append(s.sorted, next)
	}
	return true
}

// predecessorsOf returns the lines from an index of the draft on that must precede a line. ok is false if an order is in doubt.
func (d *draft) predecessorsOf(line *draftLine, from int) (predecessors []*draftLine, ok bool) {
	predecessors = slices.Clone(d.liftedAbove[line])
	for _, other := range d.candidates.toPrecede(line, from) {
		if other == line || other.index < from || !other.affectsLookups() {
			continue
		}
		switch d.requiredOrder(other, line) {
		case aBeforeB:
			predecessors = append(predecessors, other)
		case inDoubt:
			return nil, false
		}
	}
	slices.SortFunc(predecessors, func(a, b *draftLine) int { return cmp.Compare(a.index, b.index) })
	return predecessors, true
}
