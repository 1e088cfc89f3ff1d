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

	mu    sync.Mutex // guards the fields below, and those of each file
	files map[string]*queuedFile
	order []*queuedFile // the same files, in the order in which pollNext visits them
	last  int           // the position in order of the file that pollNext has visited last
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
	original  adoptedfile.Original
	directory string // of original.Path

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
	var order []*queuedFile
	for _, original := range originals {
		file := q.files[original.Table]
		isSameFile := file != nil && file.original.Path == original.Path && file.original.IndexedAs == original.IndexedAs
		if !isSameFile {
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

// poll looks for files with a new size or modification time. It reads none of them.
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

// pollPath is like poll, but only for the files whose text or database may be at a path, such as /etc/postfix/virtual.db.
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
	hasNewEdit := false
	for _, file := range files {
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
		hasNewEdit = true
	}
	if hasNewEdit {
		q.publishLocked()
	}
}

// due returns the files that are to be merged now. If there are any, it adds all retries, because one edit may make another one valid.
func (q *editQueue) due(now time.Time) []dueMerge {
	q.mu.Lock()
	defer q.mu.Unlock()
	var edits, retries []dueMerge
	isRetryDue := false
	for _, file := range q.busyFilesLocked() {
		merge := dueMerge{table: file.original.Table, stat: file.stat, isSettled: now.Sub(file.changedAt) >= file.settleTime(), dueAt: now}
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

// busyFilesLocked returns the files that are not idle, sorted by table.
func (q *editQueue) busyFilesLocked() []*queuedFile {
	var busy []*queuedFile
	for _, file := range q.order {
		if file.state != idle {
			busy = append(busy, file)
		}
	}
	slices.SortFunc(busy, func(a, b *queuedFile) int { return strings.Compare(a.original.Table, b.original.Table) })
	return busy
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
	file := q.files[merge.table]
	if file == nil {
		return
	}
	q.pollLocked([]*queuedFile{file}, now)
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
