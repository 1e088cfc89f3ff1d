package tables

// This file finds the tables that the undo of a restore leaves unchanged because they were renamed after the restore.
//
// Most renames need no care: the history of a table moves to the new name, and the undo reverts the table there. There are two exceptions.
//
// First, the restore has created the table. The undo would drop it, but whoever has renamed it evidently wants it.
//
// Second, the table has reused the name of a table that is gone. The history is stored by name, and has room for one table at a time:
//
//	index 7   a restore drops virtual, and creates aliases
//	index 8   aliases is renamed to virtual
//
// For index 7, the history of virtual now shows the drop. The creation of aliases is lost, so the undo cannot revert it.
//
// A "part" is what the restore has done to one table. The restore above had two parts, and the history still has one.

import (
	"slices"

	"postraft/fsm"
)

// renamedTables returns the tables that the undo leaves unchanged because of a rename. There must be at least one part.
func (p *Plan) renamedTables(parts []tablePart) []KeptTable {
	history := p.node.FSM().History()
	var renamed []KeptTable
	for _, name := range history.Names() {
		records, _ := history.Records(p.state, name)
		if wasCreatedThenRenamed(name, records, parts) || wasPartLostToNameReuse(records, parts) {
			renamed = append(renamed, describeRenamedTable(name, parts))
		}
	}
	return renamed
}

// wasCreatedThenRenamed reports whether the restore has created a table that has since been renamed to name, and still exists.
func wasCreatedThenRenamed(name string, records []fsm.Record, parts []tablePart) bool {
	part, found := partOf(parts, name)
	if !found {
		return false
	}
	stillExists := part.current != nil
	return part.hasCreatedTable() && stillExists && hasRenameAfter(records, part.index())
}

// wasPartLostToNameReuse reports whether a rename may have discarded a part of the restore. records is the history of one name.
func wasPartLostToNameReuse(records []fsm.Record, parts []tablePart) bool {
	restoreIndex := parts[0].index()
	firstOfNewTable, isReused := findNameReuse(records, restoreIndex)
	if !isReused {
		return false
	}
	// A table that was created after the drop is newer than the restore, so the restore has no part for it. A part is then lost only if the
	// count of parts says so. Any other table that took the name may have existed at the restore.
	isCreation := firstOfNewTable.Whole && firstOfNewTable.Before == nil // The record replaces a whole table, and there was none.
	return !isCreation || lacksParts(parts)
}

// describeRenamedTable returns what the undo reports about a renamed table.
func describeRenamedTable(name string, parts []tablePart) KeptTable {
	part, found := partOf(parts, name)
	if !found {
		// Forgotten tells the operator that the history has no version to which the table could return.
		return KeptTable{Table: name, Existed: true, Renamed: true, Forgotten: true}
	}
	kept := part.asKeptTable()
	kept.Renamed = true
	return kept
}

// findNameReuse reports whether a name was freed at or after restoreIndex, and another table was then renamed to it. Both a drop and a
// rename free a name. firstOfNewTable is the record after the drop; it exists because the later rename has a record.
func findNameReuse(records []fsm.Record, restoreIndex uint64) (firstOfNewTable fsm.Record, found bool) {
	for i, record := range slices.Backward(records) {
		freesName := record.Dropped && record.Index >= restoreIndex
		if freesName && hasRenameAfter(records[i:], record.Index) {
			return records[i+1], true
		}
	}
	return fsm.Record{}, false
}

// hasRenameAfter reports whether the records of a name show that a table was renamed to the name after a log index.
func hasRenameAfter(records []fsm.Record, index uint64) bool {
	return slices.ContainsFunc(records, func(record fsm.Record) bool {
		// A rename leaves a record under both names. The record under the old name is marked as Dropped.
		isRenameToName := record.Way == fsm.WayRename && !record.Dropped
		return isRenameToName && record.Index > index
	})
}

// partOf returns the part for the table with a name.
func partOf(parts []tablePart, name string) (part tablePart, found bool) {
	for _, part := range parts {
		if part.name == name {
			return part, true
		}
	}
	return tablePart{}, false
}
