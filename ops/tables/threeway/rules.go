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
// Among networks, the order matters only if one contains the other. Which other rules overlap is unknown, so in a table with such rules
// every move counts. text.go says how a rule is recognized in another version.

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
		lostMoves := r.lostMoves()
		for candidate := range r.currentAndRemoved() {
			isDuplicate := candidate.isNetwork() && candidate.repeat > 0 // A second rule for one network never matches.
			if candidate.isBlank() || isDuplicate {
				continue
			}
			change := r.compareRule(candidate.ruleID, lostMoves)
			if change.Theirs && !yield(change) {
				return
			}
		}
	}
}

// compareRule compares the content and the place of one rule in the three versions.
func (r *Rules) compareRule(id ruleID, lostMoves map[ruleID]bool) RuleChange {
	base := r.base.find(id)
	current := r.current.find(id)
	wanted := r.wanted.find(id)
	verdict := compare(base, current, wanted, sameRule)
	isKept := current != nil && wanted != nil
	if isKept && (lostMoves[id] || r.losesTheirPrecedence(id)) {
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

// lostMoves reports which rules they have moved to a place that the wanted text does not give them. It is empty if all rules are networks.
func (r *Rules) lostMoves() map[ruleID]bool {
	if !r.current.hasOtherRules {
		return nil
	}
	isWantedElsewhere := r.current.movedSince(r.wanted)
	lost := map[ruleID]bool{}
	for id := range r.current.movedSince(r.base) {
		lost[id] = isWantedElsewhere[id]
	}
	return lost
}

// losesTheirPrecedence reports whether they have put a network before or behind a larger one, and the wanted text has the opposite order.
// The rule must be both current and wanted.
func (r *Rules) losesTheirPrecedence(id ruleID) bool {
	isShadowed := r.current.isShadowed(id, r.wanted)
	willBeShadowed := r.wanted.isShadowed(id, r.current)
	if isShadowed == willBeShadowed {
		return false
	}
	if r.base.find(id) == nil {
		return true // They have added the rule, and so have chosen its place.
	}
	wasShadowed := r.base.isShadowed(id, r.wanted)
	return wasShadowed != isShadowed
}

// Merged is Merge for a caller that cannot show the result to anybody. ok is false unless they have only changed single networks, because
// nobody can tell how a move or another kind of line combines with our change.
func (r *Rules) Merged() (merged []byte, ok bool) {
	if len(r.current.movedSince(r.base)) > 0 {
		return nil, false
	}
	for change := range r.Theirs() {
		if !change.Network.IsValid() {
			return nil, false
		}
	}

	merge := r.mergeInOrder(r.wanted, r.current)
	return merge.Text, !merge.isRefused && r.keepsTheirs(parse(r.typ, merge.Text))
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
