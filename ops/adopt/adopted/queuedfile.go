package adopted

// This file decides when one migrated file is examined. The file is in one of these states:
//
//	state      meaning                                                    it is examined
//	unpolled   it has just been added to the queue                        -
//	idle       the table has all its edits                                never
//	edited     it has a new version, so the table is out of date          once it has stopped changing
//	touched    another change, such as that of a text without postmap     once it has stopped changing
//	retrying   it is held, or the status warns of it                      from time to time
//
// A poll that finds a new stamp leads to edited or touched, and an examination leads to idle or retrying.

import (
	"time"

	"postraft/ops/adopt/adoptedfile"
)

const (
	// A file has settled, and is taken to be complete, once it has stayed unchanged for one of these times.
	indexedSettleTime = 200 * time.Millisecond
	textSettleTime    = 5 * time.Second // No event says that a script has finished writing a text.

	// postmapTime is how long after an edit of a text its postmap may start, before it counts as forgotten. A file may also be missing for
	// that long while a program replaces it.
	postmapTime = time.Second

	// maxSettleWait is how long a file may keep changing before it is merged nevertheless. If it has lost several keys, it may be half
	// written, and waits for maxWriteTime.
	maxSettleWait = 10 * time.Second
	maxWriteTime  = time.Minute

	// A retry is due after minRetryInterval if something in the cluster has changed, and otherwise after maxRetryInterval.
	minRetryInterval = time.Second
	maxRetryInterval = 10 * time.Second
)

type fileState int

const (
	unpolled fileState = iota
	idle
	edited
	touched
	retrying
)

// A queuedFile is the state of the original file of one table.
type queuedFile struct {
	original adoptedfile.Original
	state    fileState
	files    adoptedfile.Files // at the last poll; zero if they were missing

	// These are valid in the states edited and touched.
	waitingSince time.Time
	settlesAt    time.Time

	// These describe the last examination.
	examinedAt time.Time
	outcome    outcome
	staleSince time.Time // valid while outcome.hasNewKeys
}

// An outcome is what the queue must know about the examination of a file.
type outcome struct {
	status     adoptedfile.Status
	hasLeftOut bool           // the status warns of keys that a merge has left out
	cluster    clusterVersion // as the examination has seen it
}

// hasNewKeys reports whether the file may have a key that has not reached the table.
func (o outcome) hasNewKeys() bool {
	return o.status.HeldHasNewKeys || o.status.UnbuiltHasNewKeys
}

// A clusterVersion changes whenever something outside this host may have ended a hold.
type clusterVersion struct {
	table      uint64 // the version of the raft table
	otherFiles uint64 // changes when the file of another relay gets a new version
}

// A dueFile names a file that is to be examined now.
type dueFile struct {
	table        string
	completeness adoptedfile.Completeness
	files        adoptedfile.Files // as the queue has seen them
}

func (f *queuedFile) isWaiting() bool {
	return f.state == edited || f.state == touched
}

// poll looks at the stamps of the file, and reports whether they have changed.
func (f *queuedFile) poll(now time.Time) bool {
	files, err := f.original.Locate() // The examination reports the error.
	if f.state != unpolled && files == f.files {
		return false
	}
	hasNewVersion := err == nil && files.VersionStamp != f.files.VersionStamp && f.original.HasNewVersion(files)
	switch {
	case hasNewVersion && !f.original.IsUpgradedToBase(files):
		f.wait(edited, now, f.settleTime())
	case f.state == edited:
		// The new version still waits for its merge, whatever else has changed.
	case hasNewVersion:
		f.wait(touched, now, f.settleTime())
	case f.state == unpolled:
		f.wait(touched, now, 0)
	default:
		f.wait(touched, now, postmapTime)
	}
	f.files = files
	return true
}

func (f *queuedFile) wait(state fileState, now time.Time, settleTime time.Duration) {
	if f.state != state {
		f.waitingSince = now
	}
	f.state = state
	f.settlesAt = now.Add(settleTime)
}

func (f *queuedFile) settleTime() time.Duration {
	if f.original.Layout() == adoptedfile.TextOnly {
		return textSettleTime
	}
	return indexedSettleTime
}

// isReady reports whether a waiting file has settled, or has waited long enough.
func (f *queuedFile) isReady(now time.Time) bool {
	if !now.Before(f.settlesAt) {
		return true
	}
	return now.Sub(f.waitingSince) >= maxSettleWait && now.Sub(f.examinedAt) >= minRetryInterval
}

// isRetryDue reports whether a file in the state retrying is to be examined again.
func (f *queuedFile) isRetryDue(now time.Time, versionOf func(table string) clusterVersion) bool {
	age := now.Sub(f.examinedAt)
	if age < minRetryInterval {
		return false
	}
	return age >= maxRetryInterval || versionOf(f.original.Table) != f.outcome.cluster
}

func (f *queuedFile) asDue(now time.Time) dueFile {
	due := dueFile{table: f.original.Table, files: f.files}
	switch {
	case !now.Before(f.settlesAt):
		due.completeness = adoptedfile.Settled
	case now.Sub(f.waitingSince) >= maxWriteTime:
		due.completeness = adoptedfile.Overdue
	default:
		due.completeness = adoptedfile.Changing
	}
	return due
}

// finish records the examination of the given files.
func (f *queuedFile) finish(examined adoptedfile.Files, result outcome, now time.Time) {
	if !f.outcome.hasNewKeys() {
		f.staleSince = now
	}
	f.files = examined
	f.examinedAt = now
	f.outcome = result
	f.state = idle
	if result.status.Held != nil || result.status.Unbuilt != nil || result.hasLeftOut {
		f.state = retrying
	}
}
