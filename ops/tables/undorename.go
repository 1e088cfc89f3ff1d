package tables

// This file lets the undo of a restore continue although a table has been renamed since.
//
// The history of a table moves to its new name, so the undo normally follows the table there. But the history of a name shows one table at
// a time. If a table is renamed to a name that another one has given up since the restore, it loses its own record of the restore:
//
//	index 7   the restore   drops virtual, and creates aliases
//	index 8   a rename      turns aliases into virtual, whose history now has the drop at 7, and not the creation
//
// The undo keeps such a table, and names it. A record that the history has evicted still refuses the undo, because nothing says which table
// would be left out.

import (
	"slices"

	"postraft/fsm"
)

// renamedTables returns the tables that the undo of a restore keeps because of a later rename.
func (p *Plan) renamedTables(parts []tablePart) []KeptTable {
	history := p.node.FSM().History()
	var renamed []KeptTable
	for _, name := range history.Names() {
		records, _ := history.Records(p.state, name)
		if !isKeptForRename(name, records, parts) {
			continue
		}
		kept := KeptTable{Table: name, Existed: true, Forgotten: true}
		if part, hasPart := partOf(parts, name); hasPart {
			kept = part.asKeptTable()
		}
		kept.Renamed = true
		renamed = append(renamed, kept)
	}
	return renamed
}

// isKeptForRename reports whether the undo of the parts keeps the table with this name and these records because it was renamed.
func isKeptForRename(name string, records []fsm.Record, parts []tablePart) bool {
	index := parts[0].index()
	part, hasPart := partOf(parts, name)
	if hasPart && part.hasCreatedTable() && part.current != nil && wasRenamedSince(records, index) {
		return true // The undo would drop or empty the table, although whoever has renamed it wants it.
	}
	first, isTakenOver := findTakeover(records, index)
	if !isTakenOver {
		return false
	}
	// If the history has the whole restore, and the new table from its creation on, the table is merged like one that was created again.
	isCreation := first.Whole && first.Before == nil
	return !isCreation || lacksParts(parts)
}

// lacksOnlyRenamedParts reports whether renames, and not evictions, explain why the history lacks some parts of a restore.
func (p *Plan) lacksOnlyRenamedParts(parts []tablePart) bool {
	history := p.node.FSM().History()
	index := parts[0].index()

	// No table has the empty name, so its history has only the gaps of those tables whose records were all evicted.
	if _, completeAfter := history.Records(p.state, ""); completeAfter >= index {
		return false
	}
	hasTakeover := false
	for _, name := range history.Names() {
		records, completeAfter := history.Records(p.state, name)
		_, hasPart := partOf(parts, name)
		// The history of a name that a table has left begins with that rename, although nothing was evicted.
		beginsWithRename := slices.ContainsFunc(records, func(r fsm.Record) bool { return r.Index == completeAfter && r.Way == fsm.WayRename })
		if !hasPart && completeAfter >= index && !beginsWithRename {
			return false
		}
		if _, isTakenOver := findTakeover(records, index); isTakenOver {
			hasTakeover = true
		}
	}
	return hasTakeover
}

// findTakeover reports whether a name became free at or after an index, and a table was then renamed to it. first is the record that
// follows the last time at which that happened.
func findTakeover(records []fsm.Record, index uint64) (first fsm.Record, found bool) {
	for i, record := range slices.Backward(records) {
		if record.Dropped && record.Index >= index && wasRenamedSince(records[i:], record.Index) {
			return records[i+1], true
		}
	}
	return fsm.Record{}, false
}

// wasRenamedSince reports whether the records of a name show that a table was renamed to it after an index.
func wasRenamedSince(records []fsm.Record, index uint64) bool {
	return slices.ContainsFunc(records, func(r fsm.Record) bool { return r.Index > index && r.Way == fsm.WayRename && !r.Dropped })
}

// lacksParts reports whether the log entry of the parts has changed more tables than the history shows.
func lacksParts(parts []tablePart) bool {
	return len(parts) < int(parts[0].records[0].Together)
}

// partOf returns the part of a table, if there is one.
func partOf(parts []tablePart, name string) (tablePart, bool) {
	for _, part := range parts {
		if part.name == name {
			return part, true
		}
	}
	return tablePart{}, false
}
