package adoptedfile

// This file merges the edits of a file of rules, such as /etc/postfix/clients.cidr, into the table that has replaced it.
//
// The first matching rule wins, so the order of the lines matters, and they cannot be merged key by key. They get a three-way merge of
// the whole text instead, as in git. The merge base is the text that the table has last got from the file:
//
//	merge base        file                table                merged table
//	10.1.0.0/16 OK    10.1.0.0/16 HOLD    10.1.0.0/16 REJECT   10.1.0.0/16 REJECT   both have changed it: a conflict
//	                  10.2.0.0/16 OK                           10.2.0.0/16 OK       only the file has changed it
//
// The table wins every conflict, and the conflict is reported at each merge until an operator has reviewed it with --repair. A rule in
// which the previous version of the file already differed from the merge base is a dormant edit, and also waits for a repair.

import (
	"slices"

	"postraft/dict/pattern"
	"postraft/fsm/packed"
	"postraft/ops/tables/threeway"
)

// decideRules merges a file into a table of ordered rules. It reports each rule by its pattern, such as 10.1.0.0/16.
func decideRules(f MergeInput) Decision {
	if f.isFileReplaced() {
		return addNewRules(f)
	}
	return mergeRules(f)
}

// mergeRules gives the table all additions, changes and deletions of the file that are neither in conflict nor dormant.
func mergeRules(f MergeInput) Decision {
	complete := mergeVersion(f, f.File)
	hasDormantEdits := f.PreviousFile.Len() > 0 && f.PreviousFile.Digest() != f.Base.Digest()
	if !hasDormantEdits {
		return complete
	}

	// The file wins the conflicts of this merge, because a line that was edited again is no longer dormant.
	withoutDormantEdits := parseRules(f.TableType, f.PreviousFile, f.File, f.Base).Merge()
	partial := mergeVersion(f, tableOfLines(withoutDormantEdits.Text))
	dormantEdits := Compare(f.TableType, partial.Entries, complete.Entries).keys()
	complete.DormantEdits = dormantEdits
	if f.IsRepair || len(dormantEdits)+len(complete.Conflicts) == 0 {
		return complete
	}
	partial.Conflicts = complete.Conflicts
	partial.DormantEdits = dormantEdits
	partial.StateAfterMerge.PreviousFile = f.File
	partial.StateAfterMerge.IsPartlyMerged = true
	return partial
}

// mergeVersion merges one version of the file into the table.
func mergeVersion(f MergeInput, file *packed.Table) Decision {
	rules := parseRules(f.TableType, f.Base, f.Table, file)
	merged := rules.Merge()

	next := fullyMerged(file) // The file is the base of the next merge.
	if len(merged.Conflicts) > 0 && !f.IsRepair {
		// This base keeps the old line of each rule in conflict, so that the next merge finds the conflict again.
		next.Base = tableOfLines(rules.NextBase(merged))
		next.IsPartlyMerged = true
	}
	return Decision{
		Entries:           tableOfLines(merged.Text),
		Conflicts:         merged.Conflicts,
		StateAfterMerge:   next,
		StateWithoutMerge: f.MergeState,
	}
}

// addNewRules gives the table only the additions of the file. It is for a file that was overwritten rather than edited, for example by
// the default of a package, which must not change or delete any rule.
func addNewRules(f MergeInput) Decision {
	// The first merge is an ordinary one. It leaves out the rules that somebody has deleted from the table, so they do not return.
	withAllEdits := parseRules(f.TableType, f.Base, f.Table, f.File).Merge()

	// The second merge has an empty base, so it sees no deletions, and each changed rule is a conflict that the table wins.
	emptyBase := new(packed.Table)
	withAdditions := parseRules(f.TableType, emptyBase, f.Table, tableOfLines(withAllEdits.Text)).Merge()

	skipped := slices.Concat(withAllEdits.Conflicts, withAdditions.Conflicts, keysDeletedOnlyFromFile(f))
	slices.Sort(skipped)
	return Decision{
		Entries:           tableOfLines(withAdditions.Text),
		Skipped:           slices.Compact(skipped),
		StateAfterMerge:   fullyMerged(f.File),
		StateWithoutMerge: f.MergeState,
	}
}

// parseRules parses the three inputs of a merge. Where both sides have added rules at the same place, those of the file come first.
func parseRules(tableType string, base, table, file *packed.Table) *threeway.Rules {
	return threeway.NewRules(tableType, textOfLines(base), textOfLines(table), textOfLines(file))
}

// tableOfLines converts a text to the form in which rules are stored, which has one entry for each line.
func tableOfLines(text []byte) *packed.Table {
	editor := new(packed.Table).Edit()
	for key, line := range pattern.Entries(text) {
		editor.Put(key, line)
	}
	return editor.Table()
}

// textOfLines is the reverse of tableOfLines.
func textOfLines(lines *packed.Table) []byte {
	return pattern.Text(lines.All())
}
