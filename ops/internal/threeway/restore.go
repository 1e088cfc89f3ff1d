package threeway

// This file decides what the undo of a restore does to one key.
//
// A key has a permanent value, and may have a temporary value, such as a ban, which hides the permanent one until it expires. The undo
// returns each of the two to its state before the restore, unless a later change has written it:
//
//	before the restore   after the restore   later changes        after the undo
//	ann                  bob                 none                 ann
//	ann                  bob                 put eve              eve
//	ann                  no value            put eve, delete      no value
//	ann                  bob                 a ban                ann, hidden by the ban
//	ann                  bob                 max-entries evicts   ann
//
// In the third row, the key looks untouched since the restore. Only the history shows the writes, so the caller supplies it.
//
// Invariant: a value that differs from the result of the restore counts as written, unless it has expired or was evicted. So a gap in the
// history never lets the undo overwrite a visible change.

import (
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/internal/hold"
)

// An Outcome is what the undo of a restore does to one key.
type Outcome struct {
	Item dict.Item // the values of the key after the undo

	// HasLaterPermanent is true if a later change has written the permanent value. Item then has the current permanent value.
	HasLaterPermanent bool

	// IsKept is true if the restore and a later change have both changed the same value. The later change wins, so the undo reports the key.
	IsKept bool
}

// keyVersions are the three states of a key that the undo compares. They have no expired temporary value.
type keyVersions struct {
	beforeRestore dict.Item
	afterRestore  dict.Item
	current       dict.Item
}

// undoRestore returns what the undo does to one key. The changes of the key since the restore are oldest first.
func undoRestore(key keyVersions, laterChanges []keyChange, now time.Time) Outcome {
	if len(laterChanges) == 0 && key.current.Equal(key.afterRestore) {
		return Outcome{Item: key.beforeRestore} // Most keys take this shortcut, which avoids parsing their bans.
	}
	writtenLater := valuesWrittenSince(key.afterRestore, laterChanges).union(key.visibleWrites(laterChanges, now))
	changedByRestore := differingValues(key.beforeRestore, key.afterRestore, now)

	item := key.temporaryAfterUndo(writtenLater.temporary, now)
	item.Permanent = key.beforeRestore.Permanent
	if writtenLater.permanent {
		item.Permanent = key.current.Permanent
	}
	return Outcome{
		Item:              withTemporaryFirst(item),
		HasLaterPermanent: writtenLater.permanent,
		IsKept:            writtenLater.overwritesAnyOf(changedByRestore),
	}
}

// visibleWrites returns the values that no longer equal the result of the restore. It leaves out a permanent value that the restore has
// changed and that was then evicted, so that the previous value can return.
func (key keyVersions) visibleWrites(laterChanges []keyChange, now time.Time) valueSet {
	differing := differingValues(key.afterRestore, key.current, now)
	isChangedByRestore := !samePermanent(key.beforeRestore, key.afterRestore)
	isAbsent := key.current.Permanent.Value == nil
	if isChangedByRestore && isAbsent && wasEvicted(key.afterRestore, laterChanges) {
		differing.permanent = false
	}
	return differing
}

// wasEvicted reports whether the table's expire-after or max-entries setting has removed the permanent value that the restore wrote.
func wasEvicted(afterRestore dict.Item, laterChanges []keyChange) bool {
	return slices.ContainsFunc(laterChanges, func(change keyChange) bool {
		removesRestoredValue := samePermanent(change.before, afterRestore) && change.after.Permanent.Value == nil
		return change.isExpiryOrEviction() && removesRestoredValue
	})
}

// temporaryAfterUndo returns an item with the temporary value that the key gets. writers are those who have written a temporary value
// since the restore: fail2ban jails, or the "manual" writer of a put or a delete. The caller sets the permanent value.
func (key keyVersions) temporaryAfterUndo(writers hold.Holders, now time.Time) dict.Item {
	if writers.HasManual() {
		return key.current // A manual write replaces the whole temporary value, including the bans of all jails.
	}
	// The jails among the writers keep their current bans, and everything else returns to its state before the restore.
	return hold.CopyHolds(key.beforeRestore, key.current, writers, now)
}

// withTemporaryFirst returns an item whose temporary rule matches before its permanent rule. Only the rules of a cidr table have ranks,
// and the higher rank matches first.
func withTemporaryFirst(item dict.Item) dict.Item {
	if item.IsTemporary() && item.Temporary.Rank < item.Permanent.Rank {
		item.Temporary.Rank = item.Permanent.Rank + 1
	}
	return item
}
