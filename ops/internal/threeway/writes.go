package threeway

// This file works out which values of a key have been written since a restore. The undo of the restore leaves written values alone.
//
// A key has a permanent value and a temporary one. A change can write a value without altering it: a delete of a key that has no temporary
// value still says that the key should have none.
//
//	change                                       writes
//	a put without an expiry, or a delete         both values
//	an expiry or an eviction                     nothing
//	an undo or a restore that reverts writes     nothing, and those writes no longer count
//	anything else, such as a ban or an import    the values that it has altered
//
// For example, after "put bob, put eve, undo", only "put bob" counts. After "table drop, table restore", nothing counts.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// A keyChange is what one log entry has done to one key.
type keyChange struct {
	record        *fsm.Record // Its Way tells the origin of the change, such as a command or an import.
	before, after dict.Item
	isNetwork     bool // The key belongs to a cidr table.
	isIgnored     bool // The change writes nothing; see History.IsIgnored.
}

// valuesWrittenSince returns the values that the changes after a restore have written. The changes are oldest first.
func valuesWrittenSince(afterRestore dict.Item, changes []keyChange) valueSet {
	var written valueSet
	for _, write := range effectiveWrites(afterRestore, changes) {
		written = written.union(write.writtenValues())
	}
	return written
}

// effectiveWrites returns the writes that are still in effect. It keeps them on a stack: a write is pushed, and an undo or a restore pops
// the writes that it has reverted. Expiries and evictions are no writes.
func effectiveWrites(afterRestore dict.Item, changes []keyChange) []keyChange {
	var writes []keyChange
	for _, change := range changes {
		if change.isExpiryOrEviction() {
			continue
		}
		if len(writes) == 0 && change.revertsTo(afterRestore) {
			continue // The history no longer has the reverted write.
		}
		if first, found := firstRevertedWrite(writes, change); found {
			writes = writes[:first]
			continue
		}
		writes = append(writes, change)
	}
	return writes
}

// firstRevertedWrite returns the position of the oldest write that the change has reverted, which is a write whose previous state the
// change has brought back.
//
// Several writes may have begun with that state. An undo then reverts the newest of them. A restore goes further back, but not beyond a
// change of the whole table, such as a drop, because that is what people revert with a restore.
func firstRevertedWrite(writes []keyChange, change keyChange) (position int, found bool) {
	if !change.isUndoOrRestore() {
		return 0, false
	}
	for i, write := range slices.Backward(writes) {
		if !change.revertsTo(write.before) {
			continue
		}
		position = i
		found = true
		if change.record.Way == fsm.WayUndo || write.isOfWholeTable() {
			break
		}
	}
	return position, found
}

// writtenValues returns the values that one change has written.
func (c keyChange) writtenValues() valueSet {
	if c.isIgnored {
		return valueSet{}
	}
	if c.guessCommand() == plainWrite {
		return allValues()
	}
	return c.alteredValues()
}

// alteredValues returns the values that differ before and after the change.
func (c keyChange) alteredValues() valueSet {
	return differingValues(c.before, c.after, c.record.Time)
}

// isOfWholeTable reports whether the change comes from a drop, an import, a restore or an undo, rather than from a command for one entry.
func (c keyChange) isOfWholeTable() bool {
	isDrop := c.record.Whole && c.after.Current().Value == nil
	return isDrop || !c.isFromEntryCommand()
}

func (c keyChange) isExpiryOrEviction() bool {
	return c.record.Way == fsm.WayExpiry || c.record.Way == fsm.WayLimit
}

func (c keyChange) isUndoOrRestore() bool {
	way := c.record.Way
	return way == fsm.WayUndo || way == fsm.WayRestore || way == fsm.WaySnapshot
}

// revertsTo reports whether the change is an undo or a restore whose result equals an earlier state of the key.
func (c keyChange) revertsTo(earlier dict.Item) bool {
	return c.isUndoOrRestore() && differingValues(earlier, c.after, c.record.Time).isEmpty()
}
