package adopted

// Somebody who runs "postmap virtual && sendmail jobs" expects the new alias to work at once, but its merge takes a moment. So this file
// keeps a queue of the files that have changed, and says when each is due to be examined:
//
//	state      event                                                  next state
//	any        a poll finds a new stamp on the text or indexed file   waiting
//	waiting    the file was examined, and nothing is left to do       idle
//	waiting    it was examined, and is held or has a warning          retrying
//	retrying   it was examined again, and nothing is left to do       idle

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/host/fsutil"
)

const (
	// A file has settled, and is taken to be complete, once it has stayed unchanged for one of these times.
	indexedSettleTime = 200 * time.Millisecond
	textSettleTime    = 5 * time.Second // No event says that a script has finished writing a text.

	// postmapTime is how long after an edit of a text its postmap may start, before it counts as forgotten.
	postmapTime = time.Second

	// maxSettleWait is how long a file may keep changing before it is merged nevertheless. If it has lost several keys, it may be half
	// written, and waits for maxWriteTime.
	maxSettleWait = 10 * time.Second
	maxWriteTime  = time.Minute

	// A retry is due after minRetryInterval if its table or the board has changed, and otherwise after maxRetryInterval.
	minRetryInterval = time.Second
	maxRetryInterval = 10 * time.Second
)

// An editQueue knows which original files wait to be examined. It is safe for concurrent use, and never waits for a merge.
type editQueue struct {
	published atomic.Pointer[pendingEdits]

	mu    sync.Mutex // guards the fields below, and those of each file
	files map[string]*queuedFile
	order []*queuedFile // the same files, sorted by table
	last  int           // the position in order of the file that pollNext has visited last
}

// A queueState says whether a file needs to be examined.
type queueState int

const (
	idle     queueState = iota
	waiting             // the file has changed, and is examined once it has settled
	retrying            // the file is examined again from time to time
)

// A queuedFile is the state of the original file of one table.
type queuedFile struct {
	original  adoptedfile.Original
	directory string // of original.Path

	isPolled  bool
	files     adoptedfile.Files // at the last poll; zero if they were missing
	settlesAt time.Time

	state        queueState
	waitingSince time.Time // valid in the state waiting
	isMerging    bool      // the file is waiting with a new version
	examinedAt   time.Time // of the last attempt
	outcome      outcome   // of the last examination
	staleSince   time.Time // valid while the outcome makes the table stale
}

// An outcome is what the queue must know about the examination of a file.
type outcome struct {
	status     adoptedfile.Status
	hasLeftOut bool
	cluster    clusterVersion
}

// A clusterVersion changes whenever something outside this host may have ended a hold.
type clusterVersion struct {
	table  uint64 // the version of the raft table
	trails uint64 // changes with the trails of the other relays
}

// A dueFile names a file that is to be examined now.
type dueFile struct {
	table        string
	completeness adoptedfile.Completeness
	files        adoptedfile.Files // as the queue has seen them
}

func newEditQueue() *editQueue {
	q := &editQueue{files: map[string]*queuedFile{}}
	q.published.Store(&pendingEdits{replacedCh: make(chan struct{})})
	return q
}

// setFiles replaces the list of files, which is sorted by table, and polls them.
func (q *editQueue) setFiles(originals []adoptedfile.Original, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	files := map[string]*queuedFile{}
	var order []*queuedFile
	for _, original := range originals {
		file := q.files[original.Table]
		if file == nil || file.original.Path != original.Path {
			file = &queuedFile{directory: filepath.Dir(original.Path)}
		}
		file.original = original
		files[original.Table] = file
		order = append(order, file)
	}
	q.files = files
	q.order = order
	q.pollLocked(order, now)
	q.publishLocked() // A stale file may have left the list.
}

// forget makes the next setFiles treat a file as new, because it has got another base.
func (q *editQueue) forget(table string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.files, table)
}

// has reports whether the agent merges the edits of a table's file.
func (q *editQueue) has(table string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.files[table] != nil
}

// directories returns the set of directories that have the files, such as /etc/postfix.
func (q *editQueue) directories() map[string]bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	directories := map[string]bool{}
	for _, file := range q.order {
		directories[file.directory] = true
	}
	return directories
}

// poll looks for files with a new stamp. It reads none of them.
func (q *editQueue) poll(now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pollLocked(q.order, now)
}

// pollNext is like poll, but for at most count files. Consecutive calls visit all files in turn.
func (q *editQueue) pollNext(count int, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	var files []*queuedFile
	for range min(count, len(q.order)) {
		q.last = (q.last + 1) % len(q.order)
		files = append(files, q.order[q.last])
	}
	q.pollLocked(files, now)
}

// pollPath is like poll, but only for the files whose text or indexed file may be at a path, such as /etc/postfix/virtual.db.
func (q *editQueue) pollPath(path string, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	var files []*queuedFile
	for _, file := range q.order {
		if strings.HasPrefix(path, file.original.Path) {
			files = append(files, file)
		}
	}
	q.pollLocked(files, now)
}

func (q *editQueue) pollLocked(files []*queuedFile, now time.Time) {
	hasChanged := false
	for _, file := range files {
		if file.poll(now) {
			hasChanged = true
		}
	}
	if hasChanged {
		q.publishLocked()
	}
}

// poll puts a file into the state waiting if it has changed, and reports whether it has.
func (f *queuedFile) poll(now time.Time) bool {
	files, _ := f.original.Locate() // The examination finds out why there are none.
	if f.isPolled && files == f.files {
		return false
	}
	isMissing := files.Version == fsutil.Stamp{}
	hasNewVersion := !isMissing && files.Version != f.files.Version && f.original.HasNewVersion(files)
	switch {
	case hasNewVersion && f.original.IsTextTable():
		f.settlesAt = now.Add(textSettleTime)
	case hasNewVersion:
		f.settlesAt = now.Add(indexedSettleTime)
	case !f.isPolled:
		f.settlesAt = now
	case !f.isMerging:
		f.settlesAt = now.Add(postmapTime) // Many programs also remove a file for a moment while they write it.
	}

	startsMerge := hasNewVersion && !f.isMerging && !f.original.IsInherited(files)
	if f.state != waiting || startsMerge {
		f.waitingSince = now
	}
	f.state = waiting
	f.isMerging = f.isMerging || startsMerge
	f.isPolled = true
	f.files = files
	return true
}

// due returns the files that are to be examined now. If there are any, it adds all retries, because one edit may make another one valid.
func (q *editQueue) due(now time.Time, versionOf func(table string) clusterVersion) []dueFile {
	q.mu.Lock()
	defer q.mu.Unlock()
	var edits, retries []dueFile
	isRetryDue := false
	for _, file := range q.order {
		switch file.state {
		case waiting:
			if file.isReady(now) {
				edits = append(edits, file.asDue(now))
			}
		case retrying:
			retries = append(retries, file.asDue(now))
			age := now.Sub(file.examinedAt)
			if age >= maxRetryInterval || age >= minRetryInterval && versionOf(file.original.Table) != file.outcome.cluster {
				isRetryDue = true
			}
		}
	}
	if len(edits) == 0 && !isRetryDue {
		return nil
	}
	return append(edits, retries...)
}

// isReady reports whether a waiting file has settled, or has waited long enough.
func (f *queuedFile) isReady(now time.Time) bool {
	if !now.Before(f.settlesAt) {
		return true
	}
	return now.Sub(f.waitingSince) >= maxSettleWait && now.Sub(f.examinedAt) >= minRetryInterval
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

// dueOnRequest returns some files, whether or not they need to be examined.
func (q *editQueue) dueOnRequest(tables []string, now time.Time) []dueFile {
	q.mu.Lock()
	defer q.mu.Unlock()
	var due []dueFile
	for _, table := range tables {
		if file := q.files[table]; file != nil {
			due = append(due, file.asDue(now))
		}
	}
	return due
}

// isAnyWaitingSince reports whether the file of one of some tables has been waiting since a time, or longer.
func (q *editQueue) isAnyWaitingSince(tables []string, since time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(tables, func(table string) bool {
		file := q.files[table]
		return file != nil && file.state == waiting && !file.waitingSince.After(since)
	})
}

// postpone records that a file was still being written when it was due.
func (q *editQueue) postpone(table string, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if file := q.files[table]; file != nil {
		file.examinedAt = now
		q.pollLocked([]*queuedFile{file}, now)
	}
}

// finish records that a file has been examined. original is the file with its new base.
func (q *editQueue) finish(due dueFile, original adoptedfile.Original, result outcome, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	file := q.files[due.table]
	if file == nil {
		return
	}
	wasStale := file.isMerging || file.outcome.isStale()
	if !file.outcome.isStale() {
		file.staleSince = now
	}
	file.original = original
	file.outcome = result
	file.examinedAt = now
	file.isMerging = false
	file.state = idle
	if result.status.Held != nil || result.status.Unbuilt != nil || result.hasLeftOut {
		file.state = retrying
	}

	// A change during the examination starts a new wait. Nothing is published before that, so the table is stale without a gap.
	file.files = due.files
	hasChanged := file.poll(now)
	if hasChanged || wasStale || result.isStale() {
		q.publishLocked()
	}
}

func (o outcome) isStale() bool {
	return o.status.HeldHasNewKeys || o.status.UnbuiltHasNewKeys
}
