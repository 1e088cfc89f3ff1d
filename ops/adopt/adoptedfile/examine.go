package adoptedfile

// The agent examines a migrated file, such as /etc/postfix/virtual, whenever it changes, and again while something about it is unresolved.
// An examination compares the present version with the base, which is the version that was merged last. It has one of these results:
//
//	the file has no new version                 nothing to do
//	the version would change no entry           it becomes the base at once
//	the version may be an accident (hold.go)    it is held, and the status says why
//	otherwise                                   a Merge, which the caller writes to the cluster (write.go)

import (
	"context"
	"errors"
	"io/fs"
	"time"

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
	HasLists bool       // the values of the table are lists of recipients
	Log      filemerge.TableLog

	// OtherTrails has the last versions of the table's file on each other relay that is running, by the name of the relay.
	OtherTrails map[string]filemerge.Trail

	// Completeness matters only for the layout TextOnly. An indexed file is always complete, because postmap(1) locks it.
	Completeness Completeness
	SettledStamp fsutil.Stamp // of the version that is Settled

	// ReadByRoot names a version that "postraft merge" has stored because the agent may not read the file. It is usually zero.
	ReadByRoot api.SuppliedVersion
}

// Completeness says how sure it is that nobody is still writing a text.
type Completeness int

// The degrees.
const (
	Settled  Completeness = iota // it has not changed for a while
	Changing                     // it keeps changing, so its last lines may be missing
	Overdue                      // it has kept changing for so long that a missing line counts as deleted
)

// A Status is the result of the last examination of a file. The zero value means that the table has all its edits.
type Status struct {
	Held      *api.HeldVersion
	Unbuilt   *api.UnbuiltText // somebody has edited the text, and has not run postmap
	IsMissing bool
	NeedsRoot bool // the agent may not read the new version, or may not even see whether there is one

	// These say that Postfix must defer unknown recipients, because the file may have an address that the table lacks.
	HeldHasNewKeys    bool
	UnbuiltHasNewKeys bool
}

// An examination is one call of Examine.
type examination struct {
	tracker *Tracker
	file    *TrackedFile
	request Request

	files     Files // zero if locateErr is set
	locateErr error
}

// Examine sets the Status of a file. It returns a Merge if the present version would change the table. The caller must not write that
// while Status.Held is set, unless an operator forces it. The only errors are ErrBeingWritten and that of ctx, which leave the Status as it is.
func (t *Tracker) Examine(ctx context.Context, f *TrackedFile, request Request) (*Merge, error) {
	e := &examination{tracker: t, file: f, request: request}
	e.files, e.locateErr = f.Locate()
	merge, err := e.mergePresentVersion(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	hold, isHeld := errors.AsType[*Hold](err)
	if err != nil && !isHeld {
		return nil, err
	}

	// A file in a directory that is closed to the agent is not held, because nothing suggests an edit.
	isMissing := errors.Is(e.locateErr, fs.ErrNotExist)
	f.Status = Status{IsMissing: isMissing, NeedsRoot: e.locateErr != nil && !isMissing && !e.isReadByRoot()}
	switch {
	case isHeld && merge != nil:
		merge.Hold(hold)
	case isHeld:
		f.holdWithoutEntries(hold)
	}
	if e.locateErr == nil {
		e.findUnbuiltChanges()
		if f.HasBase {
			f.markSeen(e.files)
		}
	}
	return merge, nil
}

// mergePresentVersion returns the merge that remains to be written, or nil. Its error is a *Hold if the version is held.
func (e *examination) mergePresentVersion(ctx context.Context) (*Merge, error) {
	if err := e.recoverPendingWrite(); err != nil {
		return nil, HoldUnstored(err)
	}
	e.file.Report.forgetResolvedKeys(e.request.Table)

	version, err := e.readNewVersion(ctx)
	if err != nil || version == nil {
		return nil, err
	}
	if !e.file.HasBase {
		if err := e.upgrade(version); err != nil {
			return nil, HoldUnstored(err)
		}
	}

	merge := e.newMerge(e.files, version)
	isDone, err := e.finishWithoutWrite(merge)
	if err != nil {
		return merge, HoldUnstored(err)
	}
	if isDone {
		return nil, nil
	}
	if e.file.Layout() == TextOnly && e.request.Completeness == Changing && merge.result.LosesSeveral() {
		return nil, ErrBeingWritten // The lost lines may not have been written yet.
	}
	if hold := e.findHold(merge); hold != nil {
		return merge, hold
	}
	return merge, nil
}

// readNewVersion returns the entries of the present version, or nil if there is none or it is still the base.
func (e *examination) readNewVersion(ctx context.Context) (*packed.Table, error) {
	if e.isReadByRoot() {
		version := e.tracker.store.version(e.file.Table, e.request.ReadByRoot.Digest)
		if version == nil {
			return nil, holdUnreadable(fs.ErrPermission)
		}
		return version, nil
	}
	if e.locateErr != nil || !e.file.HasNewVersion(e.files) {
		return nil, nil
	}
	if e.isTextBeingWritten() {
		return nil, ErrBeingWritten
	}
	version, err := e.readVersion(ctx)
	if err != nil && !errors.Is(err, ErrBeingWritten) {
		return nil, holdUnreadable(err)
	}
	return version, err
}

// isReadByRoot reports whether the request has the present version. The agent takes root's word for a file that it cannot even see.
func (e *examination) isReadByRoot() bool {
	byRoot := e.request.ReadByRoot
	if byRoot.Digest == "" || errors.Is(e.locateErr, fs.ErrNotExist) {
		return false
	}
	return e.locateErr != nil || byRoot.Changed == e.files.VersionStamp.Changed
}

// isTextBeingWritten reports whether a text that Postfix would read itself is known to be incomplete.
func (e *examination) isTextBeingWritten() bool {
	switch {
	case e.file.Layout() != TextOnly:
		return false
	case e.request.Completeness == Settled:
		return e.files.VersionStamp != e.request.SettledStamp // It has changed again since the caller has looked.
	default:
		return !endsWithNewline(e.files.VersionPath, e.files.VersionStamp.Size)
	}
}

// finishWithoutWrite makes a version the base if the table needs no write for that, and reports whether it has.
func (e *examination) finishWithoutWrite(merge *Merge) (isDone bool, err error) {
	switch {
	case merge.Digest() == e.file.Digest:
		return true, e.tracker.Discard(merge) // Only the stamp is new.
	case e.tracker.store.isOwnWrite(e.file.Original, e.files):
		return true, e.tracker.leaveOutAll(merge, api.LeftOutOwnWrite)
	case merge.hasBase && merge.isInTable():
		return true, e.tracker.FinishWrite(merge, api.LastMerge{Time: time.Now()})
	default:
		return false, nil
	}
}
