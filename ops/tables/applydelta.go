package tables

// Each table stores the file of its last "postraft apply", which is called its base. The undo of an apply must restore the old base. To
// save space, the old base is not kept. The undo takes each value from the new base, or from the history if the apply has changed it.
//
// That goes wrong if somebody had changed the table directly, because the history records the table and not its base. So an apply also
// stores a delta, which has the old base's values for exactly those keys. This file computes the delta. Here, ann is the value to restore:
//
//	old base   old table   new base   new table   where the undo finds ann
//	ann        ann         eve        eve         in the history
//	ann        bob         ann        bob         in the new base
//	ann        bob         bob        bob         in the delta; somebody has copied bob into the file
//	ann        bob         eve        eve         in the delta; the apply has overwritten bob

import (
	"postraft/dict"
	"postraft/fsm"
)

// newBaseDelta returns the delta of an apply, whose old base must be known. planIndex is the Raft index at which the apply is planned.
func newBaseDelta(merge fileMerge, fileDigest string, planIndex uint64) fsm.BaseDelta {
	return fsm.BaseDelta{
		Stamp:          planIndex,
		FileDigest:     fileDigest,
		PreviousDigest: merge.oldTable.Base().FileDigest(),
		PermanentItems: itemsForDelta(merge),
		DatedRows:      changedDatedRows(merge.oldBase.dated, merge.newBase.dated),
	}
}

// itemsForDelta returns the permanent values and notes of the old base that an undo could find nowhere else, by key.
func itemsForDelta(merge fileMerge) map[string]dict.Item {
	items := map[string]dict.Item{}
	for difference := range fsm.DiffItems(merge.oldBase.table, merge.oldTable) {
		inOldBase := difference.OldItem()
		inOldTable := difference.NewItem()
		if samePermanent(inOldBase, inOldTable) {
			continue // Only a temporary value differs, so this is the first row of the example.
		}
		if isLeftAlone(merge, difference.Key, inOldBase, inOldTable) {
			continue // This is the second row.
		}
		items[string(difference.Key)] = inOldBase.WithoutTemporary()
	}
	if dict.IsPattern(merge.newTable.Type) {
		return items // The undo starts from the whole old table.
	}

	// A restore can give a key a new base that differs from its new value. The history then does not show that the base has changed.
	for difference := range fsm.DiffItems(merge.newBase.table, merge.newTable) {
		inNewBase := difference.OldItem()
		inOldBase := merge.oldBase.table.Item(difference.Key)
		if !samePermanent(inNewBase, difference.NewItem()) && !samePermanent(inNewBase, inOldBase) {
			items[string(difference.Key)] = inOldBase.WithoutTemporary()
		}
	}
	return items
}

// isLeftAlone reports whether an apply changes a key neither in the base nor in the table.
func isLeftAlone(merge fileMerge, key []byte, inOldBase, inOldTable dict.Item) bool {
	if dict.IsPattern(merge.newTable.Type) {
		return false // The keys of a pattern table are line numbers, so the same key may now be another rule.
	}
	return samePermanent(inOldBase, merge.newBase.table.Item(key)) && samePermanent(inOldTable, merge.newTable.Item(key))
}

// changedDatedRows compares the lines with an expiry date of two files, by key. It returns the old version of each line that differs.
// For a line that is new, that is the empty item.
func changedDatedRows(oldRows, newRows map[string]dict.Item) map[string]dict.Item {
	changed := map[string]dict.Item{}
	addIfChanged := func(key string) {
		// An old row may come from the history, and then includes the permanent value of its key. A new row never does.
		oldRow := oldRows[key].WithPermanent(nil)
		if !oldRow.Equal(newRows[key]) {
			changed[key] = oldRow
		}
	}
	for key := range oldRows {
		addIfChanged(key)
	}
	for key := range newRows {
		addIfChanged(key)
	}
	return changed
}

// samePermanent reports whether two items are equal apart from their temporary values.
func samePermanent(a, b dict.Item) bool {
	return a.WithoutTemporary().Equal(b.WithoutTemporary())
}
