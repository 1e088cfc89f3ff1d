package adoptedfile

// The order of the rules matters in a pattern table, such as cidr, so its text is merged as a whole, as version control would do it. The
// imported version is the common ancestor of the text and the table:
//
//	imported            text                table               merged
//	10.1.0.0/16 OK      10.1.0.0/16 HOLD    10.1.0.0/16 DUNNO   10.1.0.0/16 DUNNO   a conflict, so the table wins
//	                    10.2.0.0/16 OK                          10.2.0.0/16 OK      an edit
//
// After the merge, the text is the next ancestor. A rule in conflict keeps its imported line, so it is reported until a repair has shown it.

import (
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
	"postraft/ops/tables/threeway"
)

// decideRules is Decide for a pattern table.
func decideRules(f Facts) Decision {
	rules := parseRules(f.TableType, f.Imported, f.Table, f.Text)
	merge := rules.Merge()
	decision := Decision{Entries: packLines(merge.Text), Conflicts: merge.Conflicts, Next: fullyMerged(f.Text), Settled: f.Saved}

	imported := keysOf(f.TableType, f.Imported)
	if f.IsRecreated || looksReplaced(imported, imported, keysOf(f.TableType, f.Text)) {
		// The text must only add rules. So the result is merged into the table once more, as if the two had no common ancestor: a rule that
		// either side has then stays, and for a pattern that both have, the table's rule wins.
		withAdditions := parseRules(f.TableType, nil, f.Table, decision.Entries).Merge()
		decision.Entries = packLines(withAdditions.Text)
		decision.Conflicts = nil
		decision.Skipped = slices.Concat(merge.Conflicts, withAdditions.Conflicts, lostKeysInTable(f))
		slices.Sort(decision.Skipped)
		decision.Skipped = slices.Compact(decision.Skipped)
	}
	if len(decision.Conflicts) > 0 && !f.IsRepair {
		decision.Next = Saved{Imported: packLines(rules.NextBase(merge)), Seen: f.Text, IsPartlyMerged: true}
	}
	return decision
}

// parseRules prepares a merge that gives a table the changes from ancestor to text. Where both sides have added rules, those of the table
// come first, and so win. ancestor is nil if there is none.
func parseRules(tableType string, ancestor, table, text *packed.Table) *threeway.Rules {
	var base []byte
	if ancestor != nil {
		base = pattern.Text(ancestor.All())
	}
	return threeway.NewRules(tableType, base, pattern.Text(table.All()), pattern.Text(text.All()))
}

// packLines returns the text of a pattern table as it is stored: with one entry for each line.
func packLines(text []byte) *packed.Table {
	editor := new(packed.Table).Edit()
	for key, line := range pattern.Entries(text) {
		editor.Put(key, line)
	}
	return editor.Table()
}

// keysOf returns a table with the keys that the operator knows. A pattern table is stored line by line, so its result has the pattern of each
// rule as a key, and no comments. Any other table is returned as it is.
func keysOf(tableType string, entries *packed.Table) *packed.Table {
	if !dict.IsPattern(tableType) {
		return entries
	}
	patterns := new(packed.Table).Edit()
	for rule := range pattern.RuleTexts(tableType, pattern.Text(entries.All())) {
		patterns.Put([]byte(rule.Pattern), []byte{})
	}
	return patterns.Table()
}

// lostKeysInTable returns the imported keys or patterns that the text lacks, and that the table still has.
func lostKeysInTable(f Facts) []string {
	inTable := keysOf(f.TableType, f.Table)
	lost := missingKeys(keysOf(f.TableType, f.Imported), keysOf(f.TableType, f.Text))
	return slices.DeleteFunc(lost, func(key string) bool { return !valueOf(inTable, key).exists })
}
