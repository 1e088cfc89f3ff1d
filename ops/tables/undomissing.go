package tables

// This file works out why the history lacks the record of a restore for some table, because the undo must not silently skip that table.
// The history does not store the cause, and there are two:
//
//   - A rename has lost the record; see undorename.go. The undo reports the renamed table, and reverts the others.
//   - The record was evicted to save memory. Even the name of the table is then unknown, so the undo is refused.

import (
	"slices"

	"postraft/fsm"
)

// lacksParts reports whether the history has records for fewer tables than the restore has changed. parts has one element for each table
// with a record, and must not be empty.
func lacksParts(parts []tablePart) bool {
	changedTableCount := int(parts[0].records[0].Together) // Every record of the restore has this count.
	return len(parts) < changedTableCount
}

// renameExplainsMissingParts reports whether a rename can have lost the missing parts, and an eviction is ruled out.
func (p *Plan) renameExplainsMissingParts(parts []tablePart) bool {
	restoreIndex := parts[0].index()
	history := p.node.FSM().History()
	// For a name that it does not know, the history reports the newest lost record of the tables that it has forgotten entirely.
	const unknownName = ""
	if _, newestLostIndex := history.Records(p.state, unknownName); newestLostIndex >= restoreIndex {
		return false
	}
	isAnyNameReused := false
	for _, name := range history.Names() {
		records, newestLostIndex := history.Records(p.state, name)
		_, hasPart := partOf(parts, name)
		if !hasPart && newestLostIndex >= restoreIndex && !hasRenameAt(records, newestLostIndex) {
			return false // The part of this table may have been evicted.
		}
		isAnyNameReused = isAnyNameReused || wasNameReused(records, restoreIndex)
	}
	return isAnyNameReused
}

// hasRenameAt reports whether the log entry at index is a rename. A rename moves the earlier records to the new name. They then count as
// lost under the old name, although nothing was evicted.
func hasRenameAt(records []fsm.Record, index uint64) bool {
	return slices.ContainsFunc(records, func(record fsm.Record) bool { return record.Index == index && record.Way == fsm.WayRename })
}
