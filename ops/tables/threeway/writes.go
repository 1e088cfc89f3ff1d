package threeway

// An operator can restore a table to an earlier state, and undo that restore days later. The undo must keep what people have written
// in between, but not what they have already taken back. For example, one alias has this history since the restore:
//
//	change            writes that still count
//	put bob           put bob
//	put eve           put bob, put eve
//	undo "put eve"    put bob
//	undo "put bob"    none, so the undo of the restore may change the alias
//
// This file replays such a history. It does not record which write an undo has taken back, so that is inferred from the values: an undo
// that leaves the key as it was before a write has taken back that write.

import (
	"slices"

	"postraft/dict"
)

// effectiveWrites returns the changes in the history of a key that nobody has taken back. initial is the key before the first change.
// The history and the result are oldest first.
func effectiveWrites(history []keyChange, initial dict.Item) []keyChange {
	var writes []keyChange
	for _, change := range history {
		isRevert := change.kind == undoChange || change.kind == restoreChange
		if isRevert && len(writes) == 0 && change.resultsIn(initial) {
			continue // Old records are evicted from the history, and this change has taken back one of them.
		}

		switch change.kind {
		case expiryChange:
			// The value was removed automatically, so nobody has written anything.
		case undoChange:
			writes = applyUndo(writes, change)
		case restoreChange:
			writes = applyRestore(writes, change)
		default:
			writes = append(writes, change)
		}
	}
	return writes
}

// applyUndo returns the writes that remain after an undo.
//
// A key can have several independent values, such as a permanent one and a temporary ban. An undo takes back one write, and overwrites
// the later writes of the same values. It leaves the other values alone, so after "put, ban, undo of the put" the ban remains.
func applyUndo(writes []keyChange, undo keyChange) []keyChange {
	undone := lastUndoneIndex(writes, undo)
	if undone < 0 {
		return append(writes, undo) // The undo has taken back something older than this history, so it counts as a write.
	}

	overwritten := undo.changedValues()
	remaining := slices.Clone(writes[:undone])
	for _, later := range writes[undone+1:] {
		if !overwritten.containsAll(later.changedValues()) {
			remaining = append(remaining, later)
		}
	}
	return remaining
}

// lastUndoneIndex returns the index of the newest write that an undo has taken back, or -1 if there is none.
func lastUndoneIndex(writes []keyChange, undo keyChange) int {
	for i, write := range slices.Backward(writes) {
		if undo.resultsIn(write.before) || undo.reverses(write) {
			return i
		}
	}
	return -1
}

// applyRestore returns the writes that remain after another restore of the table. That takes back all writes since the key last had the
// restored value, so after "put bob, put eve, restore to bob" only "put bob" remains.
//
// The key may have had that value several times, as in "drop the table, put bob, delete, put eve, restore". People use a restore to take
// back a change of the whole table, so the search continues to such a change, or else to the oldest write that matches.
func applyRestore(writes []keyChange, restore keyChange) []keyChange {
	firstUndone := -1
	for i, write := range slices.Backward(writes) {
		if !restore.resultsIn(write.before) {
			continue
		}
		firstUndone = i
		if write.kind != singleKeyChange {
			break
		}
	}
	if firstUndone < 0 {
		return append(writes, restore) // The key has not had the restored value in this history, so the restore counts as a write.
	}
	return writes[:firstUndone]
}
