package adoptedfile

// This file makes a version the base. The write to the cluster and the write to the disk cannot be atomic, so their order matters:
//
//  1. BeginWrite stores the version, and marks it as pending. If the disk is full, nothing is written to the cluster.
//  2. The caller writes the merged table to the cluster.
//  3. FinishWrite makes the version the base.
//
// After a crash between 1 and 3, settlePendingWrite finds out whether step 2 has happened. Without that, a file that was reverted
// meanwhile would equal the old base, and the table would keep the edit for ever.

import (
	"slices"
	"time"

	"postraft/fsm"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
)

// BeginWrite is step 1. After an error, the version is held, and must not be written.
func (t *Tracker) BeginWrite(merge *Merge) error {
	f := merge.File
	err := t.storeVersions(merge)
	if err == nil {
		f.Pending = PendingWrite{Digest: merge.Digest(), TableVersion: merge.Table.Version}
		err = t.Save()
	}
	if err != nil {
		f.Pending = PendingWrite{}
		merge.HoldUnstored(err)
	}
	return err
}

// FinishWrite is step 3. last describes the write, except for its keys. The caller saves the list.
func (t *Tracker) FinishWrite(merge *Merge, last api.LastMerge) error {
	if err := t.advance(merge, merge.result.LeftOut); err != nil {
		return err
	}
	last.KeyChanges = merge.Changes().Abridged()
	report := &merge.File.Report
	report.Last = &last
	for _, problem := range last.Problems {
		if makesMailBounce(problem) && len(report.Bounces) < api.MaxListedKeys {
			report.Bounces = append(report.Bounces, problem)
		}
	}
	return nil
}

func makesMailBounce(problem api.Problem) bool {
	isUndeliverable := problem.Kind == api.InvalidAddress || problem.Kind == api.InvalidNextHop
	return isUndeliverable || api.Problems{problem}.Impact() == api.ImpactRejected
}

// Discard makes a version the base without writing it, so that only later edits are merged. The caller saves the list.
func (t *Tracker) Discard(merge *Merge) error {
	return t.advance(merge, nil)
}

// leaveOutAll is Discard for a version that nobody has decided about. The operator is told each key that its merge would have changed.
func (t *Tracker) leaveOutAll(merge *Merge, reason api.LeftOutReason) error {
	merged := merge.forcedResult()
	values := filemerge.KeysOf(merge.input.TableType, merged.Entries)
	var leftOut []filemerge.LeftOut
	for _, left := range merged.LeftOut {
		leftOut = append(leftOut, filemerge.LeftOut{Key: left.Key, Value: left.Value, Reason: reason})
	}
	for _, key := range filemerge.Compare(merge.input.TableType, merge.input.Table, merged.Entries).Keys() {
		leftOut = append(leftOut, filemerge.LeftOut{Key: key, Value: filemerge.ValueOf(values, key), Reason: reason})
	}
	return t.advance(merge, leftOut)
}

// advance makes a version the base, and adds some of its keys to the report.
func (t *Tracker) advance(merge *Merge, leftOut []filemerge.LeftOut) error {
	if err := t.storeVersions(merge); err != nil {
		return err
	}
	f := merge.File
	f.replaceLeftOut(merge, leftOut)
	f.HasBase = true
	f.WasReported = false
	f.Pending = PendingWrite{}
	f.Digest = merge.Digest()
	f.TextDigest = f.Digest
	if oldText := merge.result.OldText; oldText != nil {
		f.TextDigest = oldText.Digest().String()
	}
	f.Trail = f.Trail.With(f.Digest)
	f.BaseStamp = merge.files.Version
	if indexType := merge.files.Indexed.Type; indexType != "" && indexType != f.Index.Type {
		f.Index = IndexChoice{Type: indexType, Since: merge.files.Version.Modified}
	}
	f.markSeen(merge.files)

	f.Held = nil
	f.HeldHasNewKeys = false
	f.NeedsRoot = false
	f.lastRead.base = merge.input.Version
	return nil
}

func (t *Tracker) storeVersions(merge *Merge) error {
	if err := t.store.keepVersion(merge.File.Table, merge.input.Version); err != nil {
		return err
	}
	return t.store.keepVersion(merge.File.Table, merge.result.OldText)
}

func (o *Original) markSeen(files Files) {
	o.Seen = SeenVersion{Stats: o.seenStats(files), Digest: o.Digest}
}

// MarkShown forgets what the status reports only until a person has seen it. It reports whether there was anything.
func (f *TrackedFile) MarkShown() bool {
	hadWarnings := len(f.Report.LeftOut.Keys)+f.Report.LeftOut.Unlisted+len(f.Report.Bounces) > 0
	f.Report = Report{Last: f.Report.Last}
	return hadWarnings
}

// settlePendingWrite finishes a write whose outcome was not recorded, or forgets it if the table has not got it.
func (t *Tracker) settlePendingWrite(f *TrackedFile, request Request) error {
	if f.Pending.Digest == "" {
		return nil
	}
	version := t.store.version(f.Table, f.Pending.Digest)
	if version == nil {
		f.Pending = PendingWrite{}
		return nil
	}
	merge := t.newMerge(f, request, Files{}, version)
	index := request.Log.OwnEditAfter(f.Pending.TableVersion)

	// The history may have evicted the write. The table then shows it, unless somebody has changed the same keys since.
	if index == 0 && (merge.ChangesTable() || len(merge.result.Unordered) > 0) {
		f.Pending = PendingWrite{}
		return nil
	}
	if err := t.advance(merge, merge.result.LeftOut); err != nil {
		return err
	}
	edited := filemerge.Compare(merge.input.TableType, merge.input.Base, version)
	f.Report.Last = &api.LastMerge{Time: time.Now(), Index: index, KeyChanges: edited.Abridged()}
	return nil
}

// replaceLeftOut adds keys to the report. It drops those that the version has edited again, because their advice is outdated.
func (f *TrackedFile) replaceLeftOut(merge *Merge, leftOut []filemerge.LeftOut) {
	report := &f.Report.LeftOut
	if len(report.Keys) > 0 {
		before := filemerge.KeysOf(merge.input.TableType, merge.input.Base)
		after := filemerge.KeysOf(merge.input.TableType, merge.input.Version)
		report.Keys = slices.DeleteFunc(slices.Clone(report.Keys), func(left api.LeftOutKey) bool {
			return filemerge.ValueOf(before, left.Key) != filemerge.ValueOf(after, left.Key)
		})
	}
	for _, left := range leftOut {
		if len(report.Keys) == api.MaxListedKeys {
			report.Unlisted++
			continue
		}
		key := api.LeftOutKey{Key: left.Key, Reason: left.Reason, Value: left.Value.Text, IsDeleted: !left.Value.Exists}
		report.Keys = append(report.Keys, key)
	}
}

// forgetResolvedKeys drops the left-out keys that the table has got in another way.
func (f *TrackedFile) forgetResolvedKeys(table *fsm.Table) {
	report := &f.Report.LeftOut
	if len(report.Keys) == 0 {
		return
	}
	values := filemerge.KeysOf(table.Type, table.Permanent())
	report.Keys = slices.DeleteFunc(slices.Clone(report.Keys), func(left api.LeftOutKey) bool {
		return filemerge.ValueOf(values, left.Key) == filemerge.Value{Exists: !left.IsDeleted, Text: left.Value}
	})
	if len(report.Keys) == 0 {
		report.Keys = nil
	}
}
