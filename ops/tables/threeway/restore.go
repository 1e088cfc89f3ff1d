package threeway

// This file decides what the undo of a restore does to one key.
//
// The undo returns the permanent and the temporary value each to its state before the restore, unless a later change has written it:
//
//	before the restore   after the restore   later changes        after the undo         reported as
//	ann                  bob                 none                 ann
//	ann                  bob                 put eve              eve                    Kept
//	ann                  no value            put eve, delete      no value               Kept
//	ann                  bob                 a ban                ann, under the ban     Reverted
//	ann                  bob                 max-entries evicts   ann
//
// In the third row, the key looks untouched since the restore, and only the history shows the writes. Even the history cannot tell all
// commands apart, so a person is told of each key that both the restore and a later change have touched.
//
// Invariant: a value that differs from the result of the restore counts as written, unless it has expired or was evicted. So a gap in the
// history never lets the undo overwrite a visible change.

import (
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/tables/hold"
)

// KeyVersions are the three states of a key that the undo compares.
type KeyVersions struct {
	BeforeRestore dict.Item
	AfterRestore  dict.Item
	Current       dict.Item
}

// An Outcome is what the undo of a restore does to one key.
type Outcome struct {
	Item    dict.Item // the values of the key after the undo
	Overlap Overlap

	HasLaterPermanent bool // A later change has written the permanent value, so Item has the current one.
	HasOnlyLaterBans  bool // The later changes are all bans or unbans.
}

// An Overlap says whether both the restore and a later change have touched a key, and which of the two the undo follows.
type Overlap int

const (
	NoOverlap Overlap = iota
	Kept              // Both have written the permanent value, or both the temporary one, and the later change wins.
	Reverted          // One has written the permanent value and the other the temporary one, so all of the restore is undone.
)

// Undo returns what the undo of the restore does to a key.
func (c *LaterChanges) Undo(key []byte, versions KeyVersions, now time.Time) Outcome {
	versions = versions.WithoutExpired(now)
	changes := c.changesOfKey(key)
	if len(changes) == 0 && versions.Current.Equal(versions.AfterRestore) {
		return Outcome{Item: versions.BeforeRestore} // Most keys take this shortcut, which avoids parsing their bans.
	}

	written := versions.visibleWrites(changes, now)
	isTouched := !written.isEmpty()
	for _, write := range effectiveWrites(changes, versions.AfterRestore) {
		if !slices.Contains(c.ignoredWays, write.record.Way) {
			written = written.union(write.writtenValues())
			isTouched = true
		}
	}

	outcome := Outcome{
		Item:              versions.revertAllExcept(written, now),
		HasLaterPermanent: written.permanent,
		HasOnlyLaterBans:  written.hasOnlyBans(),
	}
	if isTouched {
		outcome.Overlap = overlapOf(differingValues(versions.BeforeRestore, versions.AfterRestore, now), written)
	}
	return outcome
}

// overlapOf classifies a key that a later change has touched.
func overlapOf(changedByRestore, writtenLater valueSet) Overlap {
	switch {
	case writtenLater.overwritesAnyOf(changedByRestore):
		return Kept
	case changedByRestore.isEmpty():
		return NoOverlap
	case writtenLater.hasOnlyBans() && !changedByRestore.permanent:
		return NoOverlap // Bans come and go all the time, and each is independent of the other temporary values.
	default:
		return Reverted
	}
}

// WithoutExpired returns the versions without the temporary values that have expired.
func (v KeyVersions) WithoutExpired(now time.Time) KeyVersions {
	return KeyVersions{BeforeRestore: v.BeforeRestore.At(now), AfterRestore: v.AfterRestore.At(now), Current: v.Current.At(now)}
}

// visibleWrites returns the values that no longer equal the result of the restore. It leaves out a permanent value that the restore has
// changed and that expire-after or max-entries has then evicted, so that the previous value can return.
func (v KeyVersions) visibleWrites(laterChanges []keyChange, now time.Time) valueSet {
	differing := differingValues(v.AfterRestore, v.Current, now)
	isChangedByRestore := !samePermanent(v.BeforeRestore, v.AfterRestore)
	isAbsent := v.Current.Permanent.Value == nil
	if isChangedByRestore && isAbsent && wasEvicted(v.AfterRestore, laterChanges) {
		differing.permanent = false
	}
	return differing
}

// wasEvicted reports whether the table's expire-after or max-entries setting has removed the permanent value that the restore wrote.
func wasEvicted(afterRestore dict.Item, laterChanges []keyChange) bool {
	return slices.ContainsFunc(laterChanges, func(change keyChange) bool {
		removesRestoredValue := samePermanent(change.before, afterRestore) && change.after.Permanent.Value == nil
		return change.kind == expiryChange && removesRestoredValue
	})
}

// revertAllExcept returns the key as it was before the restore, except that the written values stay as they are now.
func (v KeyVersions) revertAllExcept(written valueSet, now time.Time) dict.Item {
	item := v.temporaryAfterUndo(written.temporary, now)
	item.Permanent = v.BeforeRestore.Permanent
	if written.permanent {
		item.Permanent = v.Current.Permanent
	}
	return withTemporaryFirst(item)
}

// temporaryAfterUndo returns an item with the temporary value that the key has after the undo. writers have written it since the restore.
func (v KeyVersions) temporaryAfterUndo(writers hold.Holders, now time.Time) dict.Item {
	if writers.HasManual() {
		return v.Current // A put or a delete by hand replaces the whole temporary value, whereas a jail writes only its own ban.
	}
	return hold.CopyHolds(v.BeforeRestore, v.Current, writers, now)
}

// withTemporaryFirst returns an item whose temporary rule matches before its permanent rule. Only the rules of a cidr table have ranks,
// and the higher rank matches first.
func withTemporaryFirst(item dict.Item) dict.Item {
	if item.IsTemporary() && item.Temporary.Rank < item.Permanent.Rank {
		item.Temporary.Rank = item.Permanent.Rank + 1
	}
	return item
}
