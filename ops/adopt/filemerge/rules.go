package filemerge

// This file merges a version of a pattern table, such as /etc/postfix/clients.cidr. The first matching rule wins there, so the order of the
// lines matters. Package threeway merges them as it does for "postraft apply", but the file wins if both sides have changed a rule:
//
//	base             version            table                merged table
//	10.1.0.0/16 OK   10.1.0.0/16 HOLD   10.1.0.0/16 REJECT   10.1.0.0/16 HOLD
//	                                    10.2.0.0/16 OK       10.2.0.0/16 OK

import (
	"bytes"
	"slices"

	"postraft/ops/tables/threeway"
)

func mergeRules(in Input) Result {
	texts, result := prepareRules(in)
	merged := texts.merge()
	if len(merged.Conflicts) > 0 {
		merged = texts.withFileWinning(merged.Conflicts).merge()
	}

	// The file has won every conflict about a result, so one that remains is about the order.
	if len(merged.Conflicts) > 0 {
		result.Entries = in.Table
		result.Unordered = merged.Conflicts
		return result
	}
	result.Entries = linesOf(merged.Text)
	return result
}

// ruleTexts are the three sides of a merge of rules.
type ruleTexts struct {
	tableType string
	base      []byte
	table     []byte
	version   []byte
}

// prepareRules returns the texts to merge, and the result without its entries. The version lacks the edits that are left out.
func prepareRules(in Input) (ruleTexts, Result) {
	baseRules := KeysOf(in.TableType, in.Base)
	versionRules := KeysOf(in.TableType, in.Version)
	edits := editsOf(baseRules, versionRules, KeysOf(in.TableType, in.Table))
	result := Result{
		BeforeDiscard: stateAfterEdits(in.BeforeDiscard, baseRules, versionRules),
		loss:          lossOfRules(baseRules.Len(), edits),
	}

	in.HasLists = false // A rule is merged whole, even in a table of aliases.
	history := in.historyOf(edits)
	var leftOutPatterns []string
	for _, e := range edits {
		if written, reason := in.valueToWrite(e, history); written != e.after {
			leftOutPatterns = append(leftOutPatterns, e.key)
			result.LeftOut = append(result.LeftOut, LeftOut{Key: e.key, Value: e.after, Reason: reason})
		}
	}
	texts := ruleTexts{tableType: in.TableType, base: textOf(in.Base), table: textOf(in.Table), version: textOf(in.Version)}
	return texts.withoutEditsOf(leftOutPatterns), result
}

func (t ruleTexts) merge() threeway.Merge {
	return threeway.NewRules(t.tableType, t.base, t.table, t.version).Merge()
}

// withoutEditsOf drops the edits of some rules. It copies those rules from the base into the version.
func (t ruleTexts) withoutEditsOf(patterns []string) ruleTexts {
	if len(patterns) > 0 {
		t.version = threeway.WithRulesFrom(t.tableType, t.version, t.base, patterns)
	}
	return t
}

// withFileWinning resolves the conflicts about some rules. It copies those rules from the table into the base, so that only the version
// seems to have changed them.
func (t ruleTexts) withFileWinning(patterns []string) ruleTexts {
	t.base = threeway.WithRulesFrom(t.tableType, t.base, t.table, patterns)
	return t
}

// MergeInFileOrder is Merge for a person who has decided that the order of the file's rules is right. If the order is in doubt, the table
// gets the file's rules first, and then those that only the table has.
func MergeInFileOrder(in Input) Result {
	result := Merge(in)
	if len(result.Unordered) == 0 {
		return result
	}
	texts, result := prepareRules(in)
	text := append(texts.versionWithChangesOfTable(), texts.rulesOnlyInTable()...)
	result.Entries = linesOf(text)
	return result
}

// versionWithChangesOfTable returns the version, plus the table's changes and deletions of the rules that the version has not edited.
func (t ruleTexts) versionWithChangesOfTable() []byte {
	inVersion := KeysOf(t.tableType, linesOf(t.version))
	var unedited []string
	for pattern, result := range KeysOf(t.tableType, linesOf(t.base)).All() {
		if ValueOf(inVersion, string(pattern)) == valueFromBytes(result) {
			unedited = append(unedited, string(pattern))
		}
	}

	// A rule that the file has put under another IF would be lost, so only the rules that the table has changed are taken from it.
	changed := threeway.DiffRules(t.tableType, t.base, t.table)
	changedByTable := slices.Concat(changed.Changed, changed.Deleted)
	taken := slices.DeleteFunc(unedited, func(pattern string) bool { return !slices.Contains(changedByTable, pattern) })
	return threeway.WithRulesFrom(t.tableType, t.version, t.table, taken)
}

// rulesOnlyInTable returns the rules that others have added to the table, and that the file lacks.
func (t ruleTexts) rulesOnlyInTable() []byte {
	var known []string
	for _, text := range [][]byte{t.base, t.version} {
		for pattern := range KeysOf(t.tableType, linesOf(text)).All() {
			known = append(known, string(pattern))
		}
	}
	var noRules []byte
	return withoutComments(threeway.WithRulesFrom(t.tableType, t.table, noRules, known))
}

// withoutComments returns the other lines of a text. The file has its own comments.
func withoutComments(text []byte) []byte {
	var rules []byte
	for line := range bytes.Lines(text) {
		trimmed := bytes.TrimSpace(line)
		if len(trimmed) > 0 && trimmed[0] != '#' {
			rules = append(rules, line...)
		}
	}
	return rules
}
