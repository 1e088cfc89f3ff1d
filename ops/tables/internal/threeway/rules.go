package threeway

import (
	"bytes"
	"iter"
	"net/netip"
)

// BytesPerLine estimates the memory that Rules take for one line of one version, besides its text.
const BytesPerLine = 250

// Rules are the three versions of a pattern table. Each is parsed once, so the cost of a comparison does not depend on the number of
// differences.
type Rules struct {
	typ                   string
	base, current, wanted *text
}

// NewRules parses the texts of a table of the given type.
func NewRules(typ string, base, current, wanted []byte) *Rules {
	r := &Rules{typ: typ, base: parse(typ, base), current: parse(typ, current)}
	r.wanted = r.base
	if !bytes.Equal(base, wanted) {
		r.wanted = parse(typ, wanted)
	}
	return r
}

// A RuleChange is a rule that others have added, changed, moved or removed.
type RuleChange struct {
	Verdict
	Network netip.Prefix // invalid unless the rule is for one network

	// These are the first line of the rule in each version, or "" where it is absent.
	Base, Current, Wanted string
}

// Theirs yields their changes: first those of the current rules in their order, and then the removals.
func (r *Rules) Theirs() iter.Seq[RuleChange] {
	return func(yield func(RuleChange) bool) {
		isReordered := r.orderTest()
		for subject := range r.currentAndRemoved() {
			// A second rule for one network never matches.
			if subject.isBlank() || subject.isNetwork() && subject.repeat > 0 {
				continue
			}
			id := subject.ruleID
			base, current, wanted := r.base.find(id), r.current.find(id), r.wanted.find(id)
			verdict := compare(base, current, wanted, sameRule)
			if current != nil && wanted != nil && isReordered(id) {
				verdict = verdict.or(Verdict{Theirs: true, Overwrites: true})
			}
			if !verdict.Theirs {
				continue
			}
			change := RuleChange{
				Verdict: verdict,
				Network: id.network,
				Base:    base.firstLine(),
				Current: current.firstLine(),
				Wanted:  wanted.firstLine(),
			}
			if !yield(change) {
				return
			}
		}
	}
}

// currentAndRemoved yields the current rules, and then those that only the base has.
func (r *Rules) currentAndRemoved() iter.Seq[*rule] {
	return func(yield func(*rule) bool) {
		for i := range r.current.rules {
			if !yield(&r.current.rules[i]) {
				return
			}
		}
		for i := range r.base.rules {
			if removed := &r.base.rules[i]; r.current.find(removed.ruleID) == nil && !yield(removed) {
				return
			}
		}
	}
}

// orderTest returns a function that reports whether others have given a rule a place that matters, and the wanted text gives it another.
// The rule must be both current and wanted.
//
// Among networks, the order matters only if one contains the other. Which other rules overlap is unknown, so there every move counts.
func (r *Rules) orderTest() func(ruleID) bool {
	var movedByThem, movedByUs map[ruleID]bool
	if r.current.hasOtherRules {
		movedByThem = r.current.movedSince(r.base)
		movedByUs = r.current.movedSince(r.wanted)
	}
	return func(id ruleID) bool {
		if movedByThem[id] && movedByUs[id] {
			return true
		}
		isShadowed := r.current.isShadowed(id, r.wanted)
		if isShadowed == r.wanted.isShadowed(id, r.current) {
			return false
		}
		return r.base.find(id) == nil || r.base.isShadowed(id, r.wanted) != isShadowed
	}
}

// Merged returns the wanted text with their changes of single networks. In a conflict, theirs wins. ok is false if they have also moved
// a rule or changed another kind of line, because nobody can tell how that combines with our change.
func (r *Rules) Merged() (merged []byte, ok bool) {
	if len(r.current.movedSince(r.base)) > 0 {
		return nil, false
	}
	for change := range r.Theirs() {
		if !change.Network.IsValid() {
			return nil, false
		}
	}

	// A rule that only they have goes behind its nearest predecessor that is wanted. insertions is keyed by the position that follows.
	insertions := map[int][]byte{}
	next := 0
	for _, current := range r.current.rules {
		if position, isWanted := r.wanted.positions[current.ruleID]; isWanted && !current.isBlank() {
			next = position + 1
		} else if r.isTheirNetwork(current.ruleID) {
			insertions[next] = append(insertions[next], current.source...)
		}
	}
	merged = insertions[0]
	for position, wanted := range r.wanted.rules {
		if !r.isTheirNetwork(wanted.ruleID) {
			merged = append(merged, wanted.source...)
		} else if current := r.current.find(wanted.ruleID); current != nil {
			merged = append(merged, current.source...)
		}
		merged = append(merged, insertions[position+1]...)
	}
	return merged, r.keepsTheirs(parse(r.typ, merged))
}

func (r *Rules) isTheirNetwork(id ruleID) bool {
	return id.network.IsValid() && !sameRule(r.base.find(id), r.current.find(id))
}

// keepsTheirs reports whether a merged text has all their changes. An inserted rule may have landed inside an IF, for example.
func (r *Rules) keepsTheirs(merged *text) bool {
	outcome := &Rules{typ: r.typ, base: r.base, current: r.current, wanted: merged}
	for change := range outcome.Theirs() {
		if change.Overwrites {
			return false
		}
	}
	return true
}
