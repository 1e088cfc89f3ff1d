package adoptedfile

// This file records the outcome of a merge that PlanMerge has computed: the new merge base after a success, or the error of a failure.
//
// Invariant: the list of tracked files refers only to versions that are on disk. So SaveMerge first writes the new versions, then the list,
// and only then deletes the old versions.

import "slices"

// SaveMerge records that the table has the entries of a merge. index is the Raft index of the write, or 0 if none was needed.
func (t *Tracker) SaveMerge(merge *Merge, index uint64) error {
	f := merge.File
	record := merge.record
	before := f.Original
	after := before
	after.markSaved(record.state, record.text, record.textStat)
	after.LastMerge = record.lastMerge
	if index != 0 {
		after.LastMerge.Index = index
	}

	hasNewVersions := !slices.Equal(before.versionDigests(), after.versionDigests())
	if hasNewVersions {
		if err := t.store.saveVersions(f.Table, record.state.Base, record.state.PreviousFile, record.database); err != nil {
			return err
		}
	}
	if hasNewVersions || before.IsPartlyMerged != after.IsPartlyMerged {
		f.cache = fileCache{} // The warning about the file must be computed again.
	}
	f.Original = after
	if err := t.saveList(); err != nil {
		return err
	}
	t.store.deleteReplacedVersions(before, after)

	f.mergeErr = nil
	if !after.LastMerge.HasUnmergedKeys {
		f.lastRead = fileContents{} // No retry will need the entries, and they can take much memory.
	}
	return nil
}

// SetMergeError records why the merge of a file has failed, for its warning.
func (f *TrackedFile) SetMergeError(err error) {
	f.mergeErr = err
}

// NeedsRetry reports whether the last merge of a file has left something that a change of the table or of the host could resolve.
func (f *TrackedFile) NeedsRetry() bool {
	if f.lastRead.isUnreadable() {
		return false
	}
	return f.mergeErr != nil || f.LastMerge.HasUnmergedKeys
}
