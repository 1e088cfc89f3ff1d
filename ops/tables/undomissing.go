package tables

// This file works out why the history lacks the record of a restore for some table, because the undo must not silently skip that table.
// The history does not store the cause. Either it has evicted the record, or a rename has lost it:
//
//	1. A restore changes the tables "aliases" and "virtual". The history records that under each name.
//	2. "virtual" is dropped.
//	3. "aliases" is renamed to "virtual". The history keeps one list of records for each name, so the list of "aliases" is lost.

import (
	"slices"

	"postraft/fsm"
)

// A lossCause is why the history lacks the record of a restore for some table.
type lossCause int

const (
	// lostToEviction means that the history may have discarded the record to save memory. Even the name of the table is then unknown, so the
	// undo is refused.
	lostToEviction lossCause = iota

	// lostToRename means that the table has taken the name of another one, as in the example above. The undo reports the renamed table, and
	// reverts the others.
	lostToRename
)

// lacksParts reports whether the history has records for fewer tables than the restore has changed. parts has one element for each table
// with a record, and must not be empty.
func lacksParts(parts []tablePart) bool {
	changedTableCount := int(parts[0].records[0].Together) // Every record of the restore has this count.
	return len(parts) < changedTableCount
}

// causeOfMissingParts returns lostToRename only if an eviction is ruled out, and a rename explains the loss.
func (p *Plan) causeOfMissingParts(parts []tablePart) lossCause {
	restoreIndex := parts[0].index()
	if p.newestIndexOfForgottenTables() >= restoreIndex {
		return lostToEviction
	}
	for _, name := range p.node.FSM().History().Names() {
		_, hasRecord := partOf(parts, name)
		if !hasRecord && p.hasEvictedSince(name, restoreIndex) {
			return lostToEviction
		}
	}
	if !p.wasAnyNameReused(restoreIndex) {
		return lostToEviction
	}
	return lostToRename
}

// newestIndexOfForgottenTables returns the log index of the newest lost record among the tables that the history has forgotten entirely.
func (p *Plan) newestIndexOfForgottenTables() uint64 {
	// The history no longer knows their names, so it returns this index for every unknown name.
	const unknownName = ""
	_, newestLostIndex := p.node.FSM().History().Records(p.state, unknownName)
	return newestLostIndex
}

// hasEvictedSince reports whether the history has evicted a record of a table from restoreIndex on.
func (p *Plan) hasEvictedSince(name string, restoreIndex uint64) bool {
	records, newestLostIndex := p.node.FSM().History().Records(p.state, name)
	if newestLostIndex < restoreIndex {
		return false
	}
	// A rename moves the records to the new name. They then count as lost under the old name, although nothing was evicted.
	wereMovedByRename := slices.ContainsFunc(records, func(record fsm.Record) bool {
		return record.Index == newestLostIndex && record.Way == fsm.WayRename
	})
	return !wereMovedByRename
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
