package tables

// The undo of a restore must not silently skip a table. For example, a restore has changed aliases and virtual, but the history now shows
// only the change of virtual. A "part" is what the restore did to one table, so the part for aliases is missing. There are two causes:
//
//	cause        example                                                the undo
//	name reuse   virtual was dropped, and aliases renamed to virtual    reports the renamed table, and reverts the others
//	eviction     the history has discarded records to save memory       is refused, because the skipped table is unknown
//
// The history does not store the cause. This file assumes an eviction unless it can rule one out and finds a reused name.

import (
	"slices"

	"postraft/fsm"
)

// lacksParts reports whether the history shows fewer tables than the log entry has changed. There must be at least one part.
func lacksParts(parts []tablePart) bool {
	changedTableCount := int(parts[0].records[0].Together) // Every record of the log entry has this count.
	return len(parts) < changedTableCount
}

// lacksOnlyRenamedParts reports whether name reuse explains the missing parts, and an eviction is ruled out.
func (p *Plan) lacksOnlyRenamedParts(parts []tablePart) bool {
	restoreIndex := parts[0].index()
	if p.mayHaveEvictedWholeTable(restoreIndex) {
		return false
	}
	for _, name := range p.node.FSM().History().Names() {
		_, hasPart := partOf(parts, name)
		if !hasPart && p.mayHaveEvictedRecord(name, restoreIndex) {
			return false
		}
	}
	return p.wasAnyNameReused(restoreIndex)
}

// mayHaveEvictedWholeTable reports whether the history may have evicted all records of some table, including a record of the restore.
// The history then no longer lists the name of the table.
func (p *Plan) mayHaveEvictedWholeTable(restoreIndex uint64) bool {
	// The history keeps one log index for all tables that it has evicted entirely: that of the newest record lost. Records returns this
	// index for any unknown name, and no table has the empty name.
	const unlistedName = ""
	_, completeAfter := p.node.FSM().History().Records(p.state, unlistedName)
	return completeAfter >= restoreIndex
}

// mayHaveEvictedRecord reports whether the history of one name may have lost its record of the restore to an eviction.
func (p *Plan) mayHaveEvictedRecord(name string, restoreIndex uint64) bool {
	records, completeAfter := p.node.FSM().History().Records(p.state, name)
	if completeAfter < restoreIndex {
		return false // The records have no gap from the restore on.
	}
	// A rename moves the earlier records to the new name. The old name is left with a gap, although nothing was evicted.
	gapEndsWithRename := slices.ContainsFunc(records, func(record fsm.Record) bool {
		return record.Index == completeAfter && record.Way == fsm.WayRename
	})
	return !gapEndsWithRename
}

// wasAnyNameReused reports whether a table was renamed to a name that the restore or a later change had freed.
func (p *Plan) wasAnyNameReused(restoreIndex uint64) bool {
	history := p.node.FSM().History()
	for _, name := range history.Names() {
		records, _ := history.Records(p.state, name)
		if _, isReused := findNameReuse(records, restoreIndex); isReused {
			return true
		}
	}
	return false
}
