package tables

import (
	"slices"

	"postraft/fsm"
)

// This file finds the tables that the undo of a restore leaves unchanged because they were renamed after the restore.
//
// The history of a table moves to its new name, so the undo normally reverts the table there. It keeps the table in two cases:
//
//  1. The restore has created the table. The undo would drop it, but whoever has renamed it evidently wants it.
//  2. The table has taken the name of another one, and the history lacks a part of the restore.
//
// A "part" is what the restore has done to one table. The history has room for one table under each name at a time, so this loses a part:
//
//	index 7   a restore changes aliases and virtual
//	index 8   virtual is dropped
//	index 9   aliases is renamed to virtual, which already has a part for index 7; the part of aliases is lost

// renamedTables returns the tables that the undo leaves unchanged because of a rename. There must be at least one part.
func (p *Plan) renamedTables(parts []tablePart) []KeptTable {
	restoreIndex := parts[0].index()
	history := p.node.FSM().History()
	var renamed []KeptTable
	for _, name := range history.Names() {
		records, _ := history.Records(p.state, name)
		part, hasPart := partOf(parts, name)
		isCreatedAndRenamed := hasPart && part.hasCreatedTable() && part.current != nil && hasRenameAfter(records, restoreIndex)
		mayHaveLostItsPart := lacksParts(parts) && wasNameReused(records, restoreIndex)
		if !isCreatedAndRenamed && !mayHaveLostItsPart {
			continue
		}

		kept := KeptTable{Table: name, Existed: true, Forgotten: true} // Without a part, there is no version to which it could return.
		if hasPart {
			kept = part.asKeptTable()
		}
		kept.Renamed = true
		renamed = append(renamed, kept)
	}
	return renamed
}

// wasNameReused reports whether a drop or a rename has freed a name at or after restoreIndex, and a table was then renamed to the name.
func wasNameReused(records []fsm.Record, restoreIndex uint64) bool {
	freed := slices.IndexFunc(records, func(record fsm.Record) bool { return record.Dropped && record.Index >= restoreIndex })
	return freed >= 0 && hasRenameAfter(records, records[freed].Index)
}

// hasRenameAfter reports whether the records of a name show that a table was renamed to the name after a log index.
func hasRenameAfter(records []fsm.Record, index uint64) bool {
	return slices.ContainsFunc(records, func(record fsm.Record) bool {
		// A rename leaves a record under both names. The record under the old name is marked as Dropped.
		isRenameToName := record.Way == fsm.WayRename && !record.Dropped
		return isRenameToName && record.Index > index
	})
}

func partOf(parts []tablePart, name string) (part tablePart, found bool) {
	for _, part := range parts {
		if part.name == name {
			return part, true
		}
	}
	return tablePart{}, false
}

// If the history lacks the record of a restore for some table, the undo must know why, so that it does not silently skip that table.
// The history does not store the cause, and there are two:
//
//   - A rename has lost the record, as above. The undo reports the renamed table, and reverts the others.
//   - The record was evicted to save memory. Even the name of the table is then unknown, so the undo is refused.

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
