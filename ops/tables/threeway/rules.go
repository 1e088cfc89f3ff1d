package threeway

import (
	"bytes"
	"iter"
	"net/netip"
)

// In a pattern table the first matching rule wins, so others can change a rule in two ways: by its content, and by its place. In this
// example, the wanted text has their new rule, but still overwrites their change, because the rule would never match:
//
//	base                  current               wanted
//	192.0.2.0/24 REJECT   192.0.2.1 OK          192.0.2.0/24 REJECT
//	                      192.0.2.0/24 REJECT   192.0.2.1 OK
//
// lostplaces.go finds such rules, and text.go says how a rule is recognized in another version.

// BytesPerLine estimates the memory that Rules take for one line of one version, besides its text. That includes its share of a merge.
const BytesPerLine = 400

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
		lostPlaces := r.lostPlaces()
		for candidate := range r.currentAndRemoved() {
			isDuplicate := candidate.isNetwork() && candidate.repeat > 0 // A second rule for one network never matches.
			if candidate.isBlank() || isDuplicate {
				continue
			}
			change := r.compareRule(candidate.ruleID, lostPlaces)
			if change.Theirs && !yield(change) {
				return
			}
		}
	}
}

// compareRule compares the content and the place of one rule in the three versions.
func (r *Rules) compareRule(id ruleID, lostPlaces map[ruleID]bool) RuleChange {
	base := r.base.find(id)
	current := r.current.find(id)
	wanted := r.wanted.find(id)
	verdict := compare(base, current, wanted, sameRule)
	if lostPlaces[id] {
		verdict.Theirs = true
		verdict.Overwrites = true
	}
	return RuleChange{
		Verdict: verdict,
		Network: id.network,
		Base:    base.firstLine(),
		Current: current.firstLine(),
		Wanted:  wanted.firstLine(),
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

// Merged returns a text with the changes of both sides, for an undo, which cannot show the result to anybody. Theirs are the later changes,
// so they win a conflict, and their new rules come first. ok is false unless they have only changed single networks, because nobody
// can tell how a move or another kind of line combines with our change.
func (r *Rules) Merged() (merged []byte, ok bool) {
	if len(r.current.movedSince(r.base)) > 0 {
		return nil, false
	}
	for change := range r.Theirs() {
		if !change.Network.IsValid() {
			return nil, false
		}
	}

	if r.hasConflictOfConditions() {
		return nil, false
	}
	rules := interleave(r.wanted, r.current, r.winningRule)
	merged = join(rules)
	parsed := parse(r.typ, merged)
	return merged, hasSameConditions(rules, parsed) && r.keepsTheirs(parsed)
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
