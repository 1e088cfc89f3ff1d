package adoptedfile

// This file takes a migrated file from its present version to a merge that can be written:
//
//  1. Find out what has become of a write that was interrupted.
//  2. Read the version, unless its stamp is that of the base.
//  3. Merge it in memory. If that changes no entry, the version is the new base, and nothing remains to be done.
//  4. Hold it if it may be an accident.
//
// The caller writes the merge between BeginWrite and FinishWrite, and calls Hold if the cluster refuses it.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"postraft/dict/base/plural"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/filemerge"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// A Request has the inputs of an examination that the tracker cannot read from the disk.
type Request struct {
	Reader   Reader
	Table    *fsm.Table // the raft table, with every acknowledged write
	HasLists bool       // see filemerge.Input
	Log      filemerge.TableLog

	// OtherTrails has the PublishedTrail of the table's file on each other relay that is running, by name.
	OtherTrails map[string]filemerge.Trail

	// Completeness says whether a text table is known to be complete. An indexed file always is, because postmap(1) locks it.
	Completeness Completeness
	SettledStamp fsutil.Stamp // of the version that is Settled

	// Supplied is the version that root has read, if its Digest is not empty.
	Supplied api.SuppliedVersion
}

// Completeness says how sure it is that nobody is still writing a text.
type Completeness int

// The degrees.
const (
	Settled  Completeness = iota // it has not changed for a while
	Changing                     // it keeps changing, so that its last lines may be missing
	Overdue                      // it has kept changing for so long that whatever it lacks counts as deleted
)

// A Status is the result of the last examination of a file. The zero value means that the table has all its edits.
type Status struct {
	Held      *api.HeldVersion
	Unbuilt   *api.UnbuiltText
	IsMissing bool
	NeedsRoot bool // the agent may not read the new version, or may not even see whether there is one

	// These say that Postfix must defer unknown recipients, because a held version or an unbuilt text may have them.
	HeldHasNewKeys    bool
	UnbuiltHasNewKeys bool
}

// Examine takes the steps for one file, and sets its Status. The result is nil unless a version would change the table. It is also returned
// if that version is held, so that an operator can force or discard it. The only errors are ErrBeingWritten and that of ctx.
func (t *Tracker) Examine(ctx context.Context, f *TrackedFile, request Request) (*Merge, error) {
	before := f.Status
	f.Status = Status{}
	merge, err := t.examine(ctx, f, request)
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		f.Status = before
		return nil, err
	}
	return merge, nil
}

// ReleaseMemory forgets the entries that an examination has read, unless a retry will need them.
func (f *TrackedFile) ReleaseMemory() {
	if f.Held == nil && f.Unbuilt == nil {
		f.lastRead = versionCache{}
		f.lastText = textCache{}
	}
}

func (t *Tracker) examine(ctx context.Context, f *TrackedFile, request Request) (*Merge, error) {
	if err := t.settlePendingWrite(f, request); err != nil {
		f.holdUnknown(api.HeldRefused, cannotStore(err))
		return nil, nil
	}
	f.forgetResolvedKeys(request.Table)

	files, err := f.Locate()
	isSupplied := request.Supplied.Digest != "" && (err != nil || request.Supplied.Changed == files.Version.Changed)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.IsMissing = true
		return nil, nil
	case isSupplied:
		return t.examineSupplied(f, request, files), nil
	case err != nil:
		f.NeedsRoot = true // Nothing suggests an edit, so nothing is held.
		return nil, nil
	}

	var merge *Merge
	if f.HasNewVersion(files) {
		merge, err = t.examineNewVersion(ctx, f, request, files)
		if err != nil {
			return nil, err
		}
	}
	t.examineText(f, request, files)
	if f.HasBase {
		f.markSeen(files)
	}
	return merge, nil
}

func (t *Tracker) examineNewVersion(ctx context.Context, f *TrackedFile, request Request, files Files) (*Merge, error) {
	if f.IsTextTable() && request.Completeness == Settled && files.Version != request.SettledStamp {
		return nil, ErrBeingWritten
	}
	version, err := t.readVersion(ctx, f, request, files)
	if errors.Is(err, ErrBeingWritten) {
		return nil, err
	}
	if err != nil {
		f.holdUnreadable(err)
		return nil, nil
	}
	mayBeCutShort := f.IsTextTable() && request.Completeness != Settled
	if mayBeCutShort && !endsWithNewline(files.Path, files.Version.Size) {
		return nil, ErrBeingWritten
	}

	merge := t.mergeOrAdvance(f, request, files, version)
	if merge == nil {
		return nil, nil
	}
	if mayBeCutShort && request.Completeness == Changing && merge.result.LosesSeveral() {
		return nil, ErrBeingWritten
	}
	t.holdIfDoubtful(merge, request)
	return merge, nil
}

// examineSupplied holds a version that only root could read, unless it changes nothing.
func (t *Tracker) examineSupplied(f *TrackedFile, request Request, files Files) *Merge {
	version := t.store.version(f.Table, request.Supplied.Digest)
	if version == nil {
		f.holdUnreadable(fs.ErrPermission)
		return nil
	}
	merge := t.mergeOrAdvance(f, request, files, version)
	if merge != nil {
		merge.Hold(api.HeldUnreadable, "the agent may not read "+f.Path, remedyForAccess)
	}
	return merge
}

// mergeOrAdvance returns the merge of a version. If there is nothing to write, it makes the version the base instead, and returns nil.
func (t *Tracker) mergeOrAdvance(f *TrackedFile, request Request, files Files, version *packed.Table) *Merge {
	if !f.HasBase {
		if err := t.inherit(f, request, files, version); err != nil {
			f.holdUnknown(api.HeldRefused, cannotStore(err))
			return nil
		}
	}
	merge := t.newMerge(f, request, files, version)
	var err error
	switch {
	case hasDigest(version, f.Digest):
		err = t.Discard(merge) // Only the stamp is new.
	case t.store.isOwnWrite(f.Original, files):
		err = t.leaveOutAll(merge, api.LeftOutOwnWrite)
	case merge.base != nil && !merge.ChangesTable() && len(merge.result.Unordered) == 0:
		err = t.FinishWrite(merge, api.LastMerge{Time: time.Now()})
	default:
		return merge
	}
	if err != nil {
		merge.HoldUnstored(err)
	}
	return nil
}

// holdIfDoubtful is step 4.
func (t *Tracker) holdIfDoubtful(merge *Merge, request Request) {
	f := merge.File
	if !f.isMigrated {
		merge.Hold(api.HeldNoBase, "no record of a migration says that Postfix on this relay uses the table", "finish the migration")
		return
	}
	if merge.base == nil {
		merge.Hold(api.HeldNoBase, "the agent has lost the previous version of the file, and cannot tell what was edited", "")
		return
	}

	// Whoever may write the file could otherwise change the table on all relays.
	if err := t.CheckWriters(f.Path, merge.files.Path); err != nil {
		remedy := "let only root write the file and its directory, or publish it with: postraft adopt --apply --watch " + f.Table
		merge.Hold(api.HeldOtherWriters, err.Error(), remedy)
		return
	}

	around := filemerge.Surroundings{
		ReadText: func() *packed.Table { return f.readText(request.Reader, merge.files) },
		Awaited:  filemerge.AwaitedRelays(f.Digest, merge.Digest(), f.Trail, request.OtherTrails),
	}
	switch reason := merge.result.Hold(around); reason {
	case api.HeldUnordered:
		cause := "others have changed the table too, and the place of " + plural.Count(len(merge.result.Unordered), "rule", "rules") + " is in doubt"
		merge.Hold(reason, cause, "copy the table's rules into the file, in the right order; to see them, run: postraft table export "+f.Table)
	case api.HeldLostMost:
		merge.Hold(reason, "the file has lost more than half of its entries", "restore the file if that is an accident")
	case api.HeldTextHasKeys:
		merge.Hold(reason, "its indexed file has lost several keys, and no readable text lacks them too", f.remedyByPostmap(merge.files))
	case api.HeldRevert:
		relays := strings.Join(around.Awaited, " and ")
		cause := fmt.Sprintf("the file has returned to an earlier version, and that of %s has not", relays)
		merge.Hold(reason, cause, fmt.Sprintf("copy the file to %s, or restore the newer file here", relays))
	}
}

const remedyForAccess = "let the agent's user read the file"

// holdUnreadable holds a version whose entries are unknown.
func (f *TrackedFile) holdUnreadable(err error) {
	f.holdUnknown(api.HeldUnreadable, "the agent cannot read it: "+err.Error())
	switch {
	case errors.Is(err, fs.ErrPermission):
		f.NeedsRoot = true
		f.Held.Remedy = remedyForAccess
	case errors.Is(err, errNotAliases):
		f.Held.Remedy = "run newaliases"
	default:
		f.Held.Remedy = "correct the file"
	}
}

// HoldWithoutTable takes the place of Examine if the raft table is missing. It holds any new version.
func (f *TrackedFile) HoldWithoutTable() {
	f.Status = Status{}
	files, err := f.Locate()
	if err == nil && f.HasNewVersion(files) && !f.IsInherited(files) {
		f.holdUnknown(api.HeldRefused, "its table does not exist")
	}
}

func (f *TrackedFile) holdUnknown(reason api.HoldReason, cause string) {
	f.Held = &api.HeldVersion{Reason: reason, Cause: cause}
	f.HeldHasNewKeys = true
}

func cannotStore(err error) string {
	return "the agent cannot store it: " + err.Error()
}

// readRetryInterval is how long a failure to read a version is remembered. A lack of memory, for example, may pass by itself.
const readRetryInterval = time.Minute

// A versionCache has the result of the last attempt to read a version.
type versionCache struct {
	stamp   fsutil.Stamp
	version *packed.Table
	err     error
	readAt  time.Time

	base *packed.Table // the base that has been loaded last; it is valid only if it has the digest of the base
}

func (t *Tracker) readVersion(ctx context.Context, f *TrackedFile, request Request, files Files) (*packed.Table, error) {
	cache := &f.lastRead
	mayHavePassed := cache.err != nil && (errors.Is(cache.err, fs.ErrPermission) || time.Since(cache.readAt) >= readRetryInterval)
	if cache.stamp == files.Version && !mayHavePassed {
		return cache.version, cache.err
	}
	cache.version = nil
	cache.stamp = fsutil.Stamp{}
	if err := CheckReadable(files.Path); err != nil {
		return nil, err
	}
	version, err := request.Reader.ReadVersion(ctx, f.Original, files, t.baseOf(f, request.Table))
	if ctx.Err() == nil && !errors.Is(err, ErrBeingWritten) {
		*cache = versionCache{stamp: files.Version, version: version, err: err, readAt: time.Now(), base: cache.base}
	}
	return version, err
}

// ForgetReadError makes the next examination read a version again that has failed.
func (f *TrackedFile) ForgetReadError() {
	if f.lastRead.err != nil {
		f.lastRead = versionCache{}
	}
}

// baseOf returns the base of a file, or nil if it is unknown. It avoids the disk if the table has the same entries.
func (t *Tracker) baseOf(f *TrackedFile, table *fsm.Table) *packed.Table {
	switch {
	case hasDigest(f.lastRead.base, f.Digest):
	case hasDigest(f.lastRead.version, f.Digest):
		f.lastRead.base = f.lastRead.version
	case hasDigest(table.Permanent(), f.Digest):
		f.lastRead.base = table.Permanent()
	default:
		f.lastRead.base = t.store.Base(f.Original)
	}
	return f.lastRead.base
}
