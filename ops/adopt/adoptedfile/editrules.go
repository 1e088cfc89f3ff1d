package adoptedfile

// This file merges an edit of a file with ordered patterns, such as a cidr or regexp table. Postfix reads such a text itself, so there is no
// postmap(1) to wait for. The agent accepts the whole text, unless the scope allows only added rules.

import "postraft/fsm/packed"

// mergeRuleEdit is edit.merge for a table of patterns.
func (e edit) mergeRuleEdit() editResult {
	accepted := e.effective
	if e.scope.allowsOnlyAdditions() {
		accepted = withAddedRules(e.tableType, e.saved.PreviousFile, e.effective)
	}
	review := e.reviewHistory(accepted, e.changedKeys(accepted))

	if e.scope == noChanges {
		state := e.saved
		state.Base = e.baseWithRepeatedEdits(accepted, review)
		return editResult{entries: e.table, state: state.markSeen(accepted), review: review}
	}

	decision := e.threeWayMerge(accepted, review)
	state := decision.StateAfterMerge
	if e.scope == additionsOnly {
		state = state.markSeen(e.text) // The changed and deleted rules now wait for a repair.
	}
	return editResult{entries: decision.Entries, state: state, review: review}
}

// withAddedRules returns the previous text plus the rules whose patterns only the edited text has.
func withAddedRules(tableType string, previous, edited *packed.Table) *packed.Table {
	// A merge with an empty base sees no deletions, and treats each changed rule as a conflict, which the previous text wins.
	emptyBase := new(packed.Table)
	return tableOfLines(parseRules(tableType, emptyBase, previous, edited).Merge().Text)
}
