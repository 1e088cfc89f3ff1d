package tables

// The base of a table is the file of its last "postraft apply". This file rebuilds the base that a table had before an apply, for the
// undo of that apply. Its functions only compute: they read nothing but their arguments. There are two steps:
//
//  1. Take the current base, and revert in it what the apply has changed in the table.
//  2. Write the apply's delta over the result. The delta has the keys in which the table had differed from its base before the apply.
//
// For example, the base had ann, somebody put bob, and an apply then overwrote that with eve. Step 1 turns eve into bob, and step 2 turns
// bob into ann.
//
// Invariant: an entry that was in no file never enters a base, because the next apply would take it for a deleted line and remove it
// from the table. So a base is rebuilt exactly, or not at all.

import (
	"iter"
	"maps"

	"postraft/dict"
	"postraft/fsm"
)

// A pastApply is what is known about one apply to one table.
type pastApply struct {
	current *fsm.Table    // the table as it is now, with its current base
	delta   fsm.BaseDelta // that the apply has stored

	changes     iter.Seq[fsm.Change] // for a hash table: the entries that the apply has changed
	tableBefore *fsm.Table           // for a pattern table: the table just before the apply, or nil if that is not known
}

// isLatest reports whether no other file has been applied to the table since.
func (a pastApply) isLatest() bool {
	return a.current.Base().FileDigest() == a.delta.FileDigest
}

// A previousBase is the file that was applied to a table before a pastApply, with the edits of any later applies.
type previousBase struct {
	entries   *fsm.Table           // the permanent values and their notes
	datedRows map[string]dict.Item // the lines with an expiry date, by key
	digest    string
}

// rebuildPreviousBase returns the base of a table without one apply. ok is false if it cannot be rebuilt exactly.
func rebuildPreviousBase(apply pastApply) (base previousBase, ok bool) {
	reverted, ok := revertInBase(apply)
	if !ok {
		return previousBase{}, false
	}
	return previousBase{
		entries:   reverted.WithPermanentItems(apply.delta.PermanentItems),
		datedRows: previousDatedRows(apply),
		digest:    previousDigest(apply),
	}, true
}

// revertInBase is step 1.
func revertInBase(apply pastApply) (reverted *fsm.Table, ok bool) {
	if apply.current.Type == dict.TypeHash {
		currentBase := apply.current.Deployed()
		return revertKeys(currentBase, apply.changes), true
	}
	// The keys of a pattern table are line numbers, so it can only be reverted as a whole. That would lose the edits of a later apply.
	if !apply.isLatest() || apply.tableBefore == nil {
		return nil, false
	}
	return apply.tableBefore, true
}

// revertKeys gives the changed keys of a base their old permanent values and notes. It skips a key that a later apply has changed again.
func revertKeys(base *fsm.Table, changes iter.Seq[fsm.Change]) *fsm.Table {
	editor := base.EditItems()
	for change := range changes {
		item := editor.Item(change.Key)
		if samePermanent(item, change.NewItem()) {
			item.Permanent = change.OldItem().Permanent
			editor.Set(change.Key, item)
		}
	}
	return editor.Table()
}

// previousDatedRows returns the lines with an expiry date that the base had before the apply, by key.
func previousDatedRows(apply pastApply) map[string]dict.Item {
	rows := storedDatedRows(apply.current.Base())
	maps.Copy(rows, apply.delta.DatedRows)

	// The delta has an empty item for each line that the apply has added.
	maps.DeleteFunc(rows, func(_ string, row dict.Item) bool { return !row.IsTemporary() })
	return rows
}

// previousDigest returns the digest of the file that counts as the last applied one after the undo.
func previousDigest(apply pastApply) string {
	if apply.isLatest() {
		return apply.delta.PreviousDigest
	}
	return apply.current.Base().FileDigest()
}
