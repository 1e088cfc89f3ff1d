package adoptedfile

// This file remembers what the check of a migrated file has found, for later checks and merges. A merge may come much later than the edit,
// and so cannot notice everything itself. For example:
//
//  1. Somebody adds jobs@example.com to both the file and the table. A check sees that they agree, and records the line as merged.
//  2. Somebody deletes the address from the table.
//  3. Somebody runs postmap. Without the record, the merge would take the line for a new edit, and add the address again.
//
// A check changes no table, so an edit that a merge would give to the table must never be recorded as merged.

import "postraft/fsm"

// record updates what is known about a file that a check has found in the given state. The states that it omits teach nothing new.
func (t *Tracker) record(f *TrackedFile, state fileState) error {
	switch state {
	case stateMissing:
		f.markMissing()
		f.cache = fileCache{}
	case stateInaccessible:
		f.markInaccessible()
		f.cache = fileCache{}
	case stateUnchanged:
		f.cache = fileCache{} // The entries can take much memory.
	case stateKnownEmpty:
		f.markStillEmpty(f.cache.stat)
	case stateDiffers, stateInSync:
		f.markNotEmpty()
		return t.recordComparison(f, state)
	}
	return nil
}

// recordComparison saves which edits of a file need no merge any more. It does so once for each comparison with the table.
func (t *Tracker) recordComparison(f *TrackedFile, state fileState) error {
	if f.cache.isRecorded {
		return nil
	}
	if state == stateDiffers && f.cache.facts.Base == nil {
		return nil // The merge base is lost. A partial one would hide that from "postraft adopt", which has to tell the operator.
	}

	next := nextMergeState(state, f.cache)
	if err := t.store.replaceVersions(f.Original, next); err != nil {
		f.cache = fileCache{} // The next check starts again.
		return err
	}
	f.markSaved(next, f.cache.facts.File, f.cache.stat)
	f.cache.facts.MergeState = next
	f.cache.isRecorded = true
	return nil
}

// nextMergeState returns what the next merge of a file starts from.
func nextMergeState(state fileState, cache fileCache) MergeState {
	if state == stateDiffers {
		return cache.repair.StateWithoutMerge
	}
	// A merge would not change the table, so it counts as done. It does not count as a repair, because no operator has reviewed it.
	return Decide(cache.facts).StateAfterMerge
}

// saveBase makes sure that the store has the merge base of a file, which is the entries that the table has got from the file.
func (t *Tracker) saveBase(f *TrackedFile, table *fsm.Table) error {
	if f.mayLackBase {
		if err := t.store.recoverBase(f.Original, table, t.Read); err != nil {
			return err
		}
		f.mayLackBase = false
	}
	return t.store.renameToBase(f.Original)
}
