package adoptedfile

// This file merges an edit of a file with ordered patterns, such as a cidr or regexp table, into its raft table. Postfix reads such a text
// itself, so there is no postmap(1) to wait for. How much is merged depends only on the scope of the edit:
//
//	previous file     edited file         allChanges          only additions      noChanges
//	10.1.0.0/16 OK    10.1.0.0/16 HOLD    10.1.0.0/16 HOLD    10.1.0.0/16 OK      10.1.0.0/16 OK
//	                  10.2.0.0/16 OK      10.2.0.0/16 OK      10.2.0.0/16 OK
//
// The last three columns show the merged table. The next merge looks for edits by comparing the file with the previous file. So a change
// that enters the previous file without being merged is left to an operator, and any other is tried again.

import "postraft/fsm/packed"

// mergeRuleEdit merges an edit into a table of patterns.
func mergeRuleEdit(e edit) editResult {
	switch e.scope {
	case noChanges:
		return mergeNoRules(e)
	case additionsUntilSettled: // The file is still being written, so its other changes are tried again.
		return mergeRulesOf(e, previousFileWithAddedRules(e.input))
	case additionsOnly: // The edit may be months old, so its other changes are left to an operator.
		result := mergeRulesOf(e, previousFileWithAddedRules(e.input))
		result.state = result.state.withPreviousFile(e.input.File)
		return result
	default:
		return mergeRulesOf(e, e.input.File)
	}
}

// mergeRulesOf merges the given text into the table, in place of the edited file.
func mergeRulesOf(e edit, text *packed.Table) editResult {
	input := e.input
	input.File = text
	review := e.history.review(input, changedKeys(input, e.database))
	decision := Decide(correctByHistory(input, review))
	return editResult{entries: decision.Entries, state: decision.StateAfterMerge, review: review}
}

// mergeNoRules keeps the table as it is, and leaves the edit to an operator. The rules that the table has already received from another
// relay need no operator, so they enter the merge base.
func mergeNoRules(e edit) editResult {
	review := e.history.review(e.input, changedKeys(e.input, e.database))
	state := e.input.MergeState
	state.Base = baseWithRepeatedEdits(e.input, review)
	state = state.withPreviousFile(e.input.File)
	return editResult{entries: e.input.Table, state: state, review: review}
}

// previousFileWithAddedRules returns the previous file, plus the rules whose patterns only the edited file has.
func previousFileWithAddedRules(input MergeInput) *packed.Table {
	// A three-way merge with an empty base does that. Every rule counts as added, so none is deleted. A pattern that both files have with
	// different results is a conflict, in which the previous file wins.
	emptyBase := new(packed.Table)
	rules := parseRules(input.TableType, emptyBase, input.PreviousFile, input.File)
	return tableOfLines(rules.Merge().Text)
}
