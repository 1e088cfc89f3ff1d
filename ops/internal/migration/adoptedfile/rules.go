package adoptedfile

// The order of the rules matters in a pattern table, such as cidr, so its text is merged as a whole, as version control would do it. Postfix
// reads that text directly. It therefore has no old difference, and its two saved versions are always equal.

import (
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
	"postraft/ops/internal/threeway"
)

// decideRules is Decide for a pattern table. A conflict is reported only once, because the merge saves the whole text.
func decideRules(f Facts) Decision {
	merged, conflicts := mergeRules(f.TableType, f.Imported, f.Table, f.Text)
	decision := Decision{Entries: merged, Conflicts: conflicts, Next: fullyMerged(f.Text), Settled: f.Saved}

	imported := keysOf(f.TableType, f.Imported)
	if f.IsRecreated || looksReplaced(imported, imported, keysOf(f.TableType, f.Text)) {
		// The text must only add rules. So the result is merged into the table once more, as if the two had no common ancestor: a rule that
		// either side has then stays, and for a pattern that both have, the table's rule wins.
		withAdditions, keptInTable := mergeRules(f.TableType, new(packed.Table), f.Table, merged)
		decision.Entries = withAdditions
		decision.Conflicts = nil
		decision.Skipped = slices.Concat(conflicts, keptInTable, lostKeysInTable(f))
		slices.Sort(decision.Skipped)
		decision.Skipped = slices.Compact(decision.Skipped)
	}
	return decision
}

// mergeRules gives a table the changes from ancestor to text. Where both sides have added rules, those of the table come first, and so win.
func mergeRules(tableType string, ancestor, table, text *packed.Table) (merged *packed.Table, conflicts []string) {
	result := threeway.NewRules(tableType, pattern.Text(ancestor.All()), pattern.Text(table.All()), pattern.Text(text.All())).Merge()
	editor := new(packed.Table).Edit()
	for key, line := range pattern.Entries(result.Text) {
		editor.Put(key, line)
	}
	return editor.Table(), result.Conflicts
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
