package threeway

// This file compares two versions of a pattern table for a person, who wants to know which rules differ, and not which lines.

// A RuleDiff lists the patterns of the rules in which two versions of a pattern table differ.
type RuleDiff struct {
	Added   []string
	Changed []string // these have another result, or another place among the rules
	Deleted []string
}

// DiffRules compares two texts rule by rule. Unlike diff(1), it ignores comments, the spacing of a line, and the spelling of a network:
// "192.0.2.1 OK" and "192.0.2.1/32   OK" are the same rule.
func DiffRules(typ string, beforeText, afterText []byte) RuleDiff {
	before := parse(typ, beforeText)
	after := parse(typ, afterText)
	isMoved := after.movedSince(before)

	var diff RuleDiff
	for _, line := range after.rules {
		if line.pattern == "" {
			continue
		}
		previous := before.find(line.ruleID)
		if previous == nil {
			diff.Added = append(diff.Added, line.pattern)
		} else if previous.result != line.result || isMoved[line.ruleID] {
			diff.Changed = append(diff.Changed, line.pattern)
		}
	}
	for _, line := range before.rules {
		if line.pattern != "" && after.find(line.ruleID) == nil {
			diff.Deleted = append(diff.Deleted, line.pattern)
		}
	}
	return diff
}
