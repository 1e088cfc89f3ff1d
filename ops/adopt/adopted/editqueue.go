package adopted

// Somebody who runs "postmap virtual && sendmail jobs" expects the new alias to work at once, but its merge takes a moment. So this file
// keeps a queue of the files that have changed, and says when the merge of each is due:
//
//	state      event                                            next state
//	any        a poll finds a new size or modification time     waiting
//	waiting    the merge has ended, and needs no retry          idle
//	waiting    the merge has failed, or has left something out  retrying
//	retrying   the merge has ended, and needs no retry          idle
//
// Invariant: a table is stale only while its file is waiting (pendingedits.go). An edit that cannot be merged must not defer mail for weeks.

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/host/fsutil"
)

const (
	// A file has settled, and is taken to be complete, once it has stayed unchanged for one of these times.
	databaseSettleTime = 200 * time.Millisecond
	textSettleTime     = 5 * time.Second // No event says that a script has finished writing a text.

	// maxSettleWait is how long a file may keep changing before it is merged as far as that is safe.
	maxSettleWait = 10 * time.Second

	// retryInterval is how often a merge is tried again after it has failed.
	retryInterval = 10 * time.Second
)

// An editQueue knows which original files wait for their merge. It is safe for concurrent use, and never waits for a merge.
type editQueue struct {
	mayMerge  func(adoptedfile.Original) bool // reports whether a new version could change the table
	published atomic.Pointer[pendingEdits]

	mu    sync.Mutex // guards files and their fields
	files map[string]*queuedFile
}

// A queueState says whether a file needs a merge.
type queueState int

const (
	idle     queueState = iota
	waiting             // the file has changed, and is merged once it has settled
	retrying            // the file is merged again at a set time
)

// A queuedFile is the state of the original file of one table.
type queuedFile struct {
	original adoptedfile.Original

	stat      fsutil.Stat // at the last poll; zero before the first
	changedAt time.Time   // when stat was first seen

	state        queueState
	waitingSince time.Time // valid in the state waiting
	isStale      bool      // the file is waiting, and its merge could change the table
	retryAt      time.Time // valid in the state retrying
}

// A dueMerge names a file that is to be merged now.
type dueMerge struct {
	table     string
	stat      fsutil.Stat // the version that the queue has seen
	isSettled bool
	dueAt     time.Time
}

func newEditQueue(mayMerge func(adoptedfile.Original) bool) *editQueue {
	q := &editQueue{mayMerge: mayMerge, files: map[string]*queuedFile{}}
	q.published.Store(&pendingEdits{replacedCh: make(chan struct{})})
	return q
}

// setFiles replaces the list of files, and polls them.
func (q *editQueue) setFiles(originals []adoptedfile.Original, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	files := map[string]*queuedFile{}
	for _, original := range originals {
		file := q.files[original.Table]
		isSameFile := file != nil && file.original.Path == original.Path && file.original.IndexedAs == original.IndexedAs
		if !isSameFile {
			file = &queuedFile{}
		}
		file.original = original
		files[original.Table] = file
	}
	q.files = files
	q.pollLocked(now)
}

// paths returns the path of each file, such as /etc/postfix/virtual.
func (q *editQueue) paths() []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	var paths []string
	for _, file := range q.files {
		paths = append(paths, file.original.Path)
	}
	return paths
}

// poll looks for files with a new size or modification time. It reads none of them.
func (q *editQueue) poll(now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pollLocked(now)
}

func (q *editQueue) pollLocked(now time.Time) {
	for _, file := range q.files {
		stat, err := file.original.EffectiveStat() // of virtual.db, or of the text if there is no database
		if err != nil || stat == file.stat || stat == (fsutil.Stat{}) {
			continue // A missing file counts as unchanged, because many programs remove a file for a moment while they write it.
		}
		isFirstPoll := file.stat == fsutil.Stat{}
		file.stat = stat
		if isFirstPoll && file.original.IsMerged(stat) {
			// The file was merged before the agent started. The retries of that merge continue.
			if file.original.LastMerge.HasUnmergedKeys {
				file.state = retrying
				file.retryAt = now
			}
			continue
		}
		file.changedAt = now
		if file.state != waiting {
			file.state = waiting
			file.waitingSince = now
		}
		file.isStale = file.isStale || q.mayMerge(file.original)
	}
	q.publishLocked()
}

// due returns the files that are to be merged now. If there are any, it adds all retries, because one edit may make another one valid.
func (q *editQueue) due(now time.Time) []dueMerge {
	q.mu.Lock()
	defer q.mu.Unlock()
	var edits, retries []dueMerge
	isRetryDue := false
	for _, table := range slices.Sorted(maps.Keys(q.files)) {
		file := q.files[table]
		merge := dueMerge{table: table, stat: file.stat, isSettled: now.Sub(file.changedAt) >= file.settleTime(), dueAt: now}
		switch file.state {
		case waiting:
			if merge.isSettled || now.Sub(file.waitingSince) >= maxSettleWait {
				edits = append(edits, merge)
			}
		case retrying:
			retries = append(retries, merge)
			isRetryDue = isRetryDue || !now.Before(file.retryAt)
		}
	}
	if len(edits) == 0 && !isRetryDue {
		return nil
	}
	return append(edits, retries...)
}

func (f *queuedFile) settleTime() time.Duration {
	if f.original.IsTextTable() {
		return textSettleTime
	}
	return databaseSettleTime
}

// finish records that a merge has ended, with whatever result. retryAt is zero unless the merge must be tried again.
func (q *editQueue) finish(merge dueMerge, now, retryAt time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pollLocked(now)
	file := q.files[merge.table]
	if file == nil {
		return
	}
	if !merge.isSettled || file.stat != merge.stat {
		// The merge has not seen the final version of the file.
		file.state = waiting
		file.waitingSince = now
		return
	}
	file.state = idle
	if !retryAt.IsZero() {
		file.state = retrying
		file.retryAt = retryAt
	}
	file.isStale = false
	q.publishLocked()
}

// expediteRetries makes all retries due.
func (q *editQueue) expediteRetries(now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, file := range q.files {
		if file.state == retrying {
			file.retryAt = now
		}
	}
}
