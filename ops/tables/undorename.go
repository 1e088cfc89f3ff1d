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
