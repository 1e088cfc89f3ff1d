package tables

// "postraft apply" merges a file into a table, and saves that file as the base for its next three-way merge. To undo an apply, this file
// computes the base that the table had before. Its functions read nothing but their arguments.
//
// Old bases are not stored. Usually the base equals the table, so the history of the table shows the old base too. For the keys in which
// the two differed, the apply has saved the old base's values in a delta. This example shows the values of one key:
//
//	                                             table    base    delta
//	a file with "ann" is applied                 ann      ann
//	somebody edits the table                     bob      ann
//	a file with "eve" is applied                 eve      eve     ann
//	step 1 reverts bob -> eve in the base                 bob
//	step 2 writes the delta over the base                 ann
//
// Invariant: a base is rebuilt exactly, or not at all. If it had an entry that was in no file, the next apply would conclude that
// somebody has deleted that line from the file, and would remove the entry from the table.

import (
	"iter"
	"maps"

	"postraft/dict"
	"postraft/fsm"
)

// An undoneApply describes what the apply that is being undone did to one table.
type undoneApply struct {
	current *fsm.Table    // the table as it is now, which includes its current base
	delta   fsm.BaseDelta // the delta that the apply has saved

	// Only one of these is set, depending on the type of the table.
	changes     iter.Seq[fsm.Change] // hash: the old and new item of each key that the apply has changed
	tableBefore *fsm.Table           // cidr, regexp or pcre: the whole table before the apply; nil if the history has lost it
}

// isLatest reports whether the current base is still the file of this apply.
func (a undoneApply) isLatest() bool {
	return a.current.Base().FileDigest() == a.delta.FileDigest
}

// A rebuiltBase is the base that a table gets from the undo. If other files were applied after the undone one, it keeps their edits.
type rebuiltBase struct {
	entries       *fsm.Table           // the lines without an expiry date
	expiringLines map[string]dict.Item // the lines with an expiry date, by key
	fileDigest    string               // identifies the file that counts as the last applied one
}

// rebuildPreviousBase returns the base of a table without the effect of one apply. ok is false if it cannot be rebuilt exactly.
func rebuildPreviousBase(apply undoneApply) (base rebuiltBase, ok bool) {
	reverted, ok := revertChangesInBase(apply) // step 1
	if !ok {
		return rebuiltBase{}, false
	}
	entries := reverted.WithPermanentItems(apply.delta.PermanentItems) // step 2
	return rebuiltBase{
		entries:       entries,
		expiringLines: previousExpiringLines(storedDatedRows(apply.current.Base()), apply.delta),
		fileDigest:    previousFileDigest(apply),
	}, true
}

// revertChangesInBase returns the current base, with the values that the table had before the apply.
func revertChangesInBase(apply undoneApply) (reverted *fsm.Table, ok bool) {
	if apply.current.Type == dict.TypeHash {
		currentBase := apply.current.Deployed() // Deployed returns the base in the form of a table.
		return revertKeys(currentBase, apply.changes), true
	}

	// The other types are ordered lists of rules, which can only be reverted as a whole.
	if !apply.isLatest() {
		return nil, false // The base would lose the edits of the later apply.
	}
	if apply.tableBefore == nil {
		return nil, false
	}
	return apply.tableBefore, true
}

// revertKeys returns a copy of base in which each changed key has its old value again.
func revertKeys(base *fsm.Table, changes iter.Seq[fsm.Change]) *fsm.Table {
	editor := base.EditItems()
	for change := range changes {
		item := editor.Item(change.Key)
		if !samePermanent(item, change.NewItem()) {
			continue // A later apply has changed the key again, and its value stays.
		}
		item.Permanent = change.OldItem().Permanent
		editor.Set(change.Key, item)
	}
	return editor.Table()
}

// previousExpiringLines returns the base's lines with an expiry date as they were before the apply. They need no step 1, because the
// delta has the old version of each one that the apply has changed.
func previousExpiringLines(present map[string]dict.Item, delta fsm.BaseDelta) map[string]dict.Item {
	lines := maps.Clone(present)
	maps.Copy(lines, delta.DatedRows)

	// If the apply has added a line, the old version in the delta is an empty item.
	maps.DeleteFunc(lines, func(_ string, line dict.Item) bool { return !line.IsTemporary() })
	return lines
}

// previousFileDigest returns the digest of the file that counts as the last applied one after the undo.
func previousFileDigest(apply undoneApply) string {
	if apply.isLatest() {
		return apply.delta.PreviousDigest
	}
	return apply.current.Base().FileDigest()
}
