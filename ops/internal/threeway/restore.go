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

	// IsKept is true if the undo does not revert a value that the restore has changed, because a later change has written the value.
	IsKept bool
}

// undoRestore returns what the undo does to one key. The changes of the key since the restore are oldest first.
func undoRestore(items Items, laterChanges []keyChange, now time.Time) Outcome {
	beforeRestore := items.Wanted.At(now)
	afterRestore := items.Base.At(now)
	current := items.Current.At(now)
	if len(laterChanges) == 0 && current.Equal(afterRestore) {
		return Outcome{Item: beforeRestore} // Most keys take this shortcut, which avoids parsing their bans.
	}

	changedByRestore := differingValues(beforeRestore, afterRestore, now)
	visiblyChanged := differingValues(afterRestore, current, now)
	isGoneByEviction := current.Permanent.Value == nil && wasEvicted(afterRestore, laterChanges)
	if changedByRestore.permanent && isGoneByEviction {
		visiblyChanged.permanent = false // An eviction is not a write, so the previous value may return.
	}
	writtenLater := valuesWrittenSince(afterRestore, laterChanges).union(visiblyChanged)

	return Outcome{
		Item:              revertExcept(writtenLater, beforeRestore, current, now),
		HasLaterPermanent: writtenLater.permanent,
		IsKept:            writtenLater.overwritesAnyOf(changedByRestore),
	}
}

// wasEvicted reports whether the table's expire-after or max-entries setting has removed the permanent value that the restore wrote.
func wasEvicted(afterRestore dict.Item, laterChanges []keyChange) bool {
	return slices.ContainsFunc(laterChanges, func(change keyChange) bool {
		removesRestoredValue := samePermanent(change.before, afterRestore) && change.after.Permanent.Value == nil
		return change.isExpiryOrEviction() && removesRestoredValue
	})
}

// revertExcept returns an item that has the current state of the values in keep, and the state before the restore of all other values.
func revertExcept(keep valueSet, beforeRestore, current dict.Item, now time.Time) dict.Item {
	var item dict.Item
	if keep.temporary.HasManual() {
		item = current // A manual write replaces the whole temporary value, including the bans of all jails.
	} else {
		item = hold.CopyHolds(beforeRestore, current, keep.temporary, now)
	}
	if keep.permanent {
		item.Permanent = current.Permanent
	} else {
		item.Permanent = beforeRestore.Permanent
	}
	return withTemporaryFirst(item)
}

// withTemporaryFirst returns an item whose temporary rule matches before its permanent rule. Only the rules of a cidr table have ranks,
// and the higher rank matches first.
func withTemporaryFirst(item dict.Item) dict.Item {
	if item.IsTemporary() && item.Temporary.Rank < item.Permanent.Rank {
		item.Temporary.Rank = item.Permanent.Rank + 1
	}
	return item
}
