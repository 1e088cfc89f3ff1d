package threeway

import "cmp"

// A Merge leaves out our change of a rule that they have changed too. This file shows such a conflict, and keeps it open for the next merge.
//
//	base         current (theirs)   wanted (ours)   merged     next base
//	/a/ REJECT   /a/ HOLD           /a/ OK          /a/ HOLD   /a/ REJECT
//	                                /b/ OK          /b/ OK     /b/ OK
//
// With that base, the next merge finds the conflict in /a/ again, but does not add /b/ a second time if they have deleted it meanwhile.

// A RuleConflict has the two results of a rule. A result is nil if that version lacks the rule.
type RuleConflict struct {
	Pattern string
	Current *string
	Wanted  *string
}

// ConflictsOf describes the rules for which a merge of r lacks our change.
func (r *Rules) ConflictsOf(merge Merge) []RuleConflict {
	var conflicts []RuleConflict
	for _, ours := range merge.leftOut {
		if ours.pattern == "" {
			continue // A comment, an IF and an ENDIF have no result.
		}
		conflicts = append(conflicts, RuleConflict{
			Pattern: ours.pattern,
			Current: r.current.resultOf(ours.ruleID),
			Wanted:  r.wanted.resultOf(ours.ruleID),
		})
	}
	return conflicts
}

// resultOf returns the result of a rule, or nil if the text lacks the rule.
func (t *text) resultOf(id ruleID) *string {
	found := t.find(id)
	if found == nil {
		return nil
	}
	return &found.result
}

// NextBase returns the base for the merge that follows a merge of r: the wanted text without the changes that were left out.
func (r *Rules) NextBase(merge Merge) []byte {
	if merge.isRefused {
		return r.base.source()
	}
	isLeftOut := map[ruleID]bool{}
	for _, ours := range merge.leftOut {
		isLeftOut[ours.ruleID] = true
	}
	return join(interleave(r.wanted, r.base, func(id ruleID) *rule {
		if isLeftOut[id] {
			return r.base.find(id)
		}
		return r.wanted.find(id)
	}))
}

// WithRulesFrom returns a text in which the rules with some patterns are those of source. A rule that source lacks is removed.
func WithRulesFrom(typ string, target, source []byte, patterns []string) []byte {
	isTaken := map[string]bool{}
	for _, pattern := range patterns {
		isTaken[pattern] = true
	}
	targetText := parse(typ, target)
	sourceText := parse(typ, source)
	return join(interleave(targetText, sourceText, func(id ruleID) *rule {
		inTarget := targetText.find(id)
		inSource := sourceText.find(id)
		if isTaken[cmp.Or(inTarget, inSource).pattern] {
			return inSource
		}
		return inTarget
	}))
}

// source returns the text as it was written.
func (t *text) source() []byte {
	var source []byte
	for _, line := range t.rules {
		source = append(source, line.source...)
	}
	return source
}
