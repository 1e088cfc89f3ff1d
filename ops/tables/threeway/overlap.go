package threeway

// The first matching rule wins, so the order of two rules matters only if some key matches both. This file compares the keys of two rules:
//
//	a              b              mayOverlap   a covers b
//	10.0.0.0/8     10.0.0.1       yes          yes
//	10.0.0.0/8     192.0.2.1      no           no
//	/@example$/    /^pat@/        yes          no
//
// The answers are exact for two networks. For other rules they come from pattern.Scope, which cannot analyse every pattern.
//
// Invariant: mayOverlap is false only if that is certain. For other rules than networks, covers is an estimate.

import (
	"strings"

	"postraft/dict/pattern"
)

// isCondition reports whether a line is an IF or an ENDIF.
func (r *rule) isCondition() bool {
	return r.isNonNetworkRule() && r.pattern == ""
}

// mayOverlap reports whether some key may match both of two lines, neither of which is blank or a comment. An IF or an ENDIF overlaps every
// line, so that no rule is moved into a block or out of it.
func (r *Rules) mayOverlap(a, b *rule) bool {
	if a.isNetwork() && b.isNetwork() {
		return a.network.Overlaps(b.network)
	}
	if a.isCondition() || b.isCondition() {
		return true
	}
	return !r.scopeOf(a).Excludes(r.scopeOf(b))
}

// covers reports whether the inner rule never matches if it follows the outer one.
func (r *Rules) covers(outer, inner *rule) bool {
	if outer.isNetwork() && inner.isNetwork() {
		return outer.network.Overlaps(inner.network) && outer.network.Bits() <= inner.network.Bits()
	}
	if outer.isCondition() || inner.isCondition() {
		return false
	}
	return r.scopeOf(outer).Covers(r.scopeOf(inner))
}

// isCatchAllFor reports whether a rule such as /@example$/ would take the mail of one such as /^pat@/.
func (r *Rules) isCatchAllFor(wide, particular *rule) bool {
	if wide.isNetwork() || wide.isCondition() || particular.isCondition() {
		return false
	}
	return r.scopeOf(wide).IsCatchAllFor(r.scopeOf(particular))
}

// givesSameAnswer reports whether it makes no difference which of two rules matches a key. A result with $1 depends on its pattern.
func givesSameAnswer(a, b *rule) bool {
	return !a.isCondition() && !b.isCondition() && a.result == b.result && !strings.Contains(a.result, "$")
}

// scopeOf returns the keys that a rule matches inside its IF blocks. The rule caches the result.
func (r *Rules) scopeOf(line *rule) *pattern.Scope {
	if line.scope == nil {
		conditions := strings.FieldsFunc(line.conditions, func(c rune) bool { return c == '\n' })
		line.scope = pattern.NewScope(r.typ, line.pattern, conditions)
	}
	return line.scope
}
