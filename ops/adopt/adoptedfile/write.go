package adoptedfile

// When a version of a file has been merged, it becomes the base, with which the next version is compared. The table is in the cluster and
// the base on this host's disk, so the two cannot change atomically. They change in this order:
//
//  1. BeginWrite stores the version, and marks it as pending. If the disk is full, nothing is written to the cluster.
//  2. The caller writes the merged table to the cluster.
//  3. FinishWrite makes the version the base.
//
// After a crash between 1 and 3, recoverPendingWrite finds out whether step 2 has happened. Otherwise a file that was reverted meanwhile
// would equal the old base, and the table would keep the reverted edit.

import (
	"time"

	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
)

// BeginWrite is step 1. After an error, the merge must not be written.
func (t *Tracker) BeginWrite(merge *Merge) error {
	if err := t.storeVersions(merge); err != nil {
		return err
	}
	merge.File.Pending = PendingWrite{Digest: merge.Digest(), TableVersion: merge.Table.Version}
	if err := t.Save(); err != nil {
		merge.File.Pending = PendingWrite{}
		return err
	}
	return nil
}

// FinishWrite is step 3. last has the index, the warnings and the problems of the write. The caller saves the list.
func (t *Tracker) FinishWrite(merge *Merge, last api.LastMerge) error {
	if err := t.makeBase(merge, merge.result.LeftOut); err != nil {
		return err
	}
	last.KeyChanges = merge.Changes().Abridged()
	merge.File.Report.addMerge(last)
	return nil
}

// Discard drops the edits of a version. The version becomes the base although it was not written, so only later edits are merged. The
// caller saves the list.
func (t *Tracker) Discard(merge *Merge) error {
	if merge.hasBase {
		merge.result.BeforeDiscard = filemerge.StateBeforeDiscard(merge.input)
	}
	return t.makeBase(merge, nil)
}

// leaveOutAll is Discard for a version that nobody has decided about. The report gets each key that its merge would have changed.
func (t *Tracker) leaveOutAll(merge *Merge, reason api.LeftOutReason) error {
	// Without the history and the earlier states, the merge leaves nothing out itself, and so shows every edit.
	input := merge.input
	input.ReadHistory = nil
	input.OldText = nil
	input.BeforeDiscard = nil
	merged := filemerge.MergeInFileOrder(input).Entries

	values := filemerge.KeysOf(input.TableType, merged)
	var leftOut []filemerge.LeftOut
	for _, key := range filemerge.Compare(input.TableType, input.Table, merged).Keys() {
		leftOut = append(leftOut, filemerge.LeftOut{Key: key, Value: filemerge.ValueOf(values, key), Reason: reason})
	}
	return t.makeBase(merge, leftOut)
}

// makeBase makes the version of a merge the base of its file, and adds its left-out keys to the report.
func (t *Tracker) makeBase(merge *Merge, leftOut []filemerge.LeftOut) error {
	if err := t.storeVersions(merge); err != nil {
		return err
	}
	f := merge.File
	f.Report.forgetKeysEditedIn(merge.input)
	f.Report.addLeftOut(leftOut)
	f.setBase(merge.input.Version, merge.result, merge.files)
	f.cache.base = merge.input.Version
	f.endHold()
	return nil
}

func (t *Tracker) storeVersions(merge *Merge) error {
	for _, entries := range []*packed.Table{merge.input.Version, merge.result.OldText, merge.result.BeforeDiscard} {
		if err := t.store.keepVersion(merge.File.Table, entries); err != nil {
			return err
		}
	}
	return nil
}

// recoverPendingWrite takes step 3 for a write whose outcome was not recorded, or forgets that write if it has not happened.
func (e *examination) recoverPendingWrite() error {
	f := e.file
	version := e.tracker.store.version(f.Table, f.Pending.Digest)
	if version == nil {
		f.Pending = PendingWrite{}
		return nil
	}
	merge := e.newMerge(Files{}, version)

	// The history may have evicted the write, so a table that has all of its edits counts as proof too.
	index := e.request.Log.OwnEditAfter(f.Pending.TableVersion)
	if index == 0 && !merge.isInTable() {
		f.Pending = PendingWrite{}
		return nil
	}
	if err := e.tracker.makeBase(merge, merge.result.LeftOut); err != nil {
		return err
	}
	edits := filemerge.Compare(merge.input.TableType, merge.input.Base, version)
	f.Report.addMerge(api.LastMerge{Time: time.Now(), Index: index, KeyChanges: edits.Abridged()})
	return nil
}
