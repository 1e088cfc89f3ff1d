package threeway

// This file works out which values of a key have been written since a restore. The undo of the restore leaves written values alone.
//
// A key has a permanent value and a temporary one. A change can write a value without altering it: a delete of a key that has no temporary
// value still says that the key should have none.
//
//	change                                       writes
//	a put without an expiry, or a delete         both values
//	an expiry or an eviction                     nothing
//	an undo of the key's latest write            nothing, and the latest write no longer counts
//	anything else, such as a ban or an import    the values that it has altered
//
// For example, after "put bob, put eve, undo", only "put bob" counts.

import (
	"postraft/dict"
	"postraft/fsm"
)

// A keyChange is what one log entry has done to one key.
type keyChange struct {
	record        *fsm.Record // Its Way tells the origin of the change, such as a command or an import.
	before, after dict.Item
	isNetwork     bool // The key belongs to a cidr table.
}

// valuesWrittenSince returns the values that the changes after a restore have written. The changes are oldest first.
func valuesWrittenSince(afterRestore dict.Item, changes []keyChange) valueSet {
	var written valueSet
	for _, write := range effectiveWrites(afterRestore, changes) {
		written = written.union(write.writtenValues())
	}
	return written
}

// effectiveWrites returns the changes without expiries, evictions, and pairs of a write and its undo.
func effectiveWrites(afterRestore dict.Item, changes []keyChange) []keyChange {
	var writes []keyChange
	for _, change := range changes {
		if change.isExpiryOrEviction() {
			continue
		}
		if len(writes) == 0 && change.isUndoTo(afterRestore) {
			continue // The undo cancels a write that the history no longer has.
		}
		latest := len(writes) - 1
		if latest >= 0 && change.isUndoTo(writes[latest].before) {
			writes = writes[:latest]
			continue
		}
		writes = append(writes, change)
	}
	return writes
}

// writtenValues returns the values that one change has written.
func (c keyChange) writtenValues() valueSet {
	if c.isPlainWrite() {
		return allValues()
	}
	return c.alteredValues()
}

// alteredValues returns the values that differ before and after the change.
func (c keyChange) alteredValues() valueSet {
	return differingValues(c.before, c.after, c.record.Time)
}

func (c keyChange) isExpiryOrEviction() bool {
	return c.record.Way == fsm.WayExpiry || c.record.Way == fsm.WayLimit
}

// isUndoTo reports whether the change is an undo whose result equals an earlier state of the key.
func (c keyChange) isUndoTo(earlier dict.Item) bool {
	return c.record.Way == fsm.WayUndo && differingValues(earlier, c.after, c.record.Time).isEmpty()
}
