package threeway

// This file works out which values of a key have been written since a restore. The undo of the restore leaves written values alone.
//
// A key has a permanent value and a temporary one. A change can write a value without altering it. For example, deleting an alias also
// says that the alias should have no holiday forward, even if it had none. The history does not store the command, so its record decides:
//
//	the record of                                        writes
//	an entry command that leaves a temporary value       the values that it has altered
//	an entry command that only ends a temporary value    the values that it has altered
//	any other entry command                              both values
//	an import, an apply or a restore                     the values that it has altered
//	an undo or a restore that reverts earlier writes     nothing, and the reverted writes no longer count
//	an expiry or an eviction                             nothing
//
// An "entry command" is a put, a delete, a batch, a replace, a ban, an unban, or a write by postmap(1). A drop deletes every entry.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// A keyChange is what one log entry has done to one key.
type keyChange struct {
	record        *fsm.Record // Its Way tells the origin of the change, such as a command or an import.
	position      int         // of the record in the history
	before, after dict.Item
}

// effectiveWrites returns the changes that have written a key since the restore, and have not been reverted. Both lists are oldest first.
func effectiveWrites(changes []keyChange, afterRestore dict.Item) []keyChange {
	var writes []keyChange
	for _, change := range changes {
		switch {
		case change.isExpiryOrEviction():
			// Nobody has asked for this change of the key.
		case !change.isUndoOrRestore():
			writes = append(writes, change)
		case len(writes) == 0 && change.endsIn(afterRestore):
			// The history no longer has the write that this change has reverted.
		case change.record.Way == fsm.WayUndo:
			writes = writesAfterUndo(writes, change)
		default:
			writes = writesAfterRestore(writes, change)
		}
	}
	return writes
}

// writesAfterUndo cancels the newest write that an undo has reverted, and the later writes of the same values. An undo that reverts none of
// the writes is a write itself. For example:
//
//	changes                            remaining writes
//	put, undo of the put               none
//	put, ban, undo of the put          the ban
//	undo of a put before the restore   the undo
func writesAfterUndo(writes []keyChange, undo keyChange) []keyChange {
	undoneValues := undo.alteredValues()
	for i, write := range slices.Backward(writes) {
		if !undo.endsIn(write.before) && !bringsBackAll(undo, write) {
			continue
		}
		laterWrites := slices.DeleteFunc(writes[i+1:], func(later keyChange) bool { return undoneValues.containsAll(later.alteredValues()) })
		return slices.Concat(writes[:i], laterWrites)
	}
	return append(writes, undo)
}

// bringsBackAll reports whether an undo has changed back all values that a write has altered. The key's other value may differ.
func bringsBackAll(undo, write keyChange) bool {
	now := undo.record.Time // An undo does not bring back a value that has expired by now.
	alteredByWrite := differingValues(write.before, write.after, now)
	alteredByUndo := undo.alteredValues()
	if alteredByWrite.isEmpty() {
		return alteredByUndo.isEmpty() // For example, a put has only moved a cidr rule, and the undo has moved it back.
	}
	stillDifferent := differingValues(write.before, undo.after, now)
	return alteredByUndo.containsAll(alteredByWrite) && !alteredByUndo.overlaps(stillDifferent)
}

// writesAfterRestore is writesAfterUndo for a second restore. That cancels all writes since the key last had its restored state:
//
//	changes                                                     remaining writes
//	put bob, put eve, restore to bob                            put bob
//	put bob, restore to a value that the key has not had        put bob, the restore
//	drop, put bob, delete, put eve, restore to before the drop  none
//
// The key may have had that state several times. The search then continues back to a change of the whole table, such as a drop or an import,
// because that is what people revert with a restore.
func writesAfterRestore(writes []keyChange, restore keyChange) []keyChange {
	remaining := append(writes, restore)
	for i, write := range slices.Backward(writes) {
		if !restore.endsIn(write.before) {
			continue
		}
		remaining = writes[:i]
		isOfWholeTable := write.record.Dropped || !write.isFromEntryCommand()
		if isOfWholeTable {
			break
		}
	}
	return remaining
}

// writtenValues returns the values that one change has written.
func (c keyChange) writtenValues() valueSet {
	if !c.isFromEntryCommand() || c.after.IsTemporary() || c.onlyEndsTemporary() {
		return c.alteredValues()
	}
	return allValues()
}

// onlyEndsTemporary reports whether a change looks like an unban or like "delete --temporary". The caller has checked that it is an entry
// command, and that the key has no temporary value afterwards.
func (c keyChange) onlyEndsTemporary() bool {
	if !c.before.IsTemporary() || !samePermanent(c.before, c.after) {
		return false
	}
	// Both commands read the key first, so they are committed as transactions. Only a transaction counts its tables in Together.
	isTransaction := c.record.Together > 0
	// Deleting a key that has nothing but bans is the usual way to lift them.
	hadOnlyBans := c.before.Permanent.Value == nil && !c.alteredValues().temporary.HasManual()
	return isTransaction || hadOnlyBans
}

// alteredValues returns the values that differ before and after the change.
func (c keyChange) alteredValues() valueSet {
	return differingValues(c.before, c.after, c.record.Time)
}

// endsIn reports whether the change leaves the key in the given state.
func (c keyChange) endsIn(state dict.Item) bool {
	return differingValues(state, c.after, c.record.Time).isEmpty()
}

func (c keyChange) isFromEntryCommand() bool {
	return c.record.Way == fsm.WayCommand || c.record.Way == fsm.WayProxywrite
}

func (c keyChange) isExpiryOrEviction() bool {
	return c.record.Way == fsm.WayExpiry || c.record.Way == fsm.WayLimit
}

func (c keyChange) isUndoOrRestore() bool {
	way := c.record.Way
	return way == fsm.WayUndo || way == fsm.WayRestore || way == fsm.WaySnapshot
}
