package adopted

// Somebody who runs "postmap virtual && sendmail jobs" expects the new alias to work at once, but its merge takes a moment. So this file
// keeps a queue of the files that have changed. Each passes through these states:
//
//  1. A poll finds a new size or modification time. The table is stale from now on, so Postfix defers an unknown recipient. After postmap,
//     the lookups in the table first wait for a moment, because the merge is usually over by then.
//  2. The file stays unchanged for its settle time, and its merge is due.
//  3. The attempt to merge it ends, with whatever result. The table is current again.
//
// Invariant: a table is stale only between steps 1 and 3. An edit that cannot be merged must not defer mail for weeks.

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// The first three waits are like those of a watched file.
const (
	databaseSettleTime = 200 * time.Millisecond
	textSettleTime     = 5 * time.Second // No event says that a script has finished writing a text.

	// maxSettleWait is how long a file may keep changing before it is merged as far as that is safe.
	maxSettleWait = 10 * time.Second

	// maxLookupWait is how long after postmap the lookups wait for the merge. Staleness alone would not do: it cannot defer a new alias in
	// a local domain that gets mail from sendmail(1), and it does not keep a changed forward from using its old value.
	maxLookupWait = 2 * time.Second

	// retryInterval is how often a merge is tried again after it has met an obstacle.
	retryInterval = 10 * time.Second
)

// An editQueue knows which original files wait for their merge. It is safe for concurrent use, and never waits for a merge.
type editQueue struct {
	mayMerge  func(adoptedfile.Original) bool // reports whether a new version could change the table
	published atomic.Pointer[pendingEdits]

	mu    sync.Mutex // guards files and their fields
	files map[string]*queuedFile
}

// pendingEdits is what the lookups need to know about the queue. It is immutable, so they need no lock.
type pendingEdits struct {
	staleTables []api.StaleTable
	waitUntil   map[string]time.Time // by table
	replacedCh  chan struct{}        // is closed when newer pendingEdits have been published
}

// A queuedFile is the state of the original file of one table.
type queuedFile struct {
	original adoptedfile.Original

	stat      fsutil.Stat // at the last poll; zero before the first
	changedAt time.Time   // when stat was first seen

	waitingSince time.Time // of step 1; zero after step 3
	isStale      bool
	retryAt      time.Time // zero if no retry is needed
}

// A dueMerge names a file that is to be merged now.
type dueMerge struct {
	table     string
	stat      fsutil.Stat // the version that the queue has seen
	isSettled bool
}

func newEditQueue(mayMerge func(adoptedfile.Original) bool) *editQueue {
	q := &editQueue{mayMerge: mayMerge, files: map[string]*queuedFile{}}
	q.published.Store(&pendingEdits{replacedCh: make(chan struct{})})
	return q
}

// follow replaces the list of files, and polls them.
func (q *editQueue) follow(originals []adoptedfile.Original, now time.Time) {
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

// paths returns the texts of the files. The name of a database begins with that of its text.
func (q *editQueue) paths() []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	var paths []string
	for _, file := range q.files {
		paths = append(paths, file.original.Path)
	}
	return paths
}

// poll is step 1. It reads no file.
func (q *editQueue) poll(now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pollLocked(now)
}

func (q *editQueue) pollLocked(now time.Time) {
	for _, file := range q.files {
		stat, err := file.original.EffectiveStat()
		if err != nil || stat == file.stat || stat == (fsutil.Stat{}) {
			continue // A missing file counts as unchanged, because many programs remove a file for a moment while they write it.
		}
		isFirstPoll := file.stat == fsutil.Stat{}
		file.stat = stat
		if isFirstPoll && file.original.IsMerged(stat) {
			if file.original.LastMerge.HasUnmergedKeys {
				file.retryAt = now
			}
			continue
		}
		file.changedAt = now
		if file.waitingSince.IsZero() {
			file.waitingSince = now
		}
		file.isStale = file.isStale || q.mayMerge(file.original)
	}
	q.publishLocked()
}

// due is step 2. If any merge is due, it adds those that wait for a retry, because one edit may remove the obstacle of another.
func (q *editQueue) due(now time.Time) []dueMerge {
	q.mu.Lock()
	defer q.mu.Unlock()
	var first, retries []dueMerge
	isRetryDue := false
	for _, table := range slices.Sorted(maps.Keys(q.files)) {
		file := q.files[table]
		merge := dueMerge{table: table, stat: file.stat, isSettled: now.Sub(file.changedAt) >= file.settleTime()}
		switch {
		case !file.waitingSince.IsZero():
			if merge.isSettled || now.Sub(file.waitingSince) >= maxSettleWait {
				first = append(first, merge)
			}
		case !file.retryAt.IsZero():
			retries = append(retries, merge)
			isRetryDue = isRetryDue || !now.Before(file.retryAt)
		}
	}
	if len(first) == 0 && !isRetryDue {
		return nil
	}
	return append(first, retries...)
}

func (f *queuedFile) settleTime() time.Duration {
	if f.original.IsTextTable() {
		return textSettleTime
	}
	return databaseSettleTime
}

// finish is step 3. retryAt is zero unless the merge must be tried again. A file that has not settled, or has changed meanwhile, returns
// to step 1.
func (q *editQueue) finish(merge dueMerge, now, retryAt time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pollLocked(now)
	file := q.files[merge.table]
	if file == nil {
		return
	}
	file.retryAt = retryAt
	if !merge.isSettled || file.stat != merge.stat {
		file.waitingSince = now
		return
	}
	file.waitingSince = time.Time{}
	file.isStale = false
	q.publishLocked()
}

// retryNow makes all retries due.
func (q *editQueue) retryNow() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, file := range q.files {
		if !file.retryAt.IsZero() {
			file.retryAt = time.Now()
		}
	}
}

// isAboutToMerge reports whether a table is stale because of its file.
func (q *editQueue) isAboutToMerge(table string) bool {
	return slices.ContainsFunc(q.published.Load().staleTables, func(state api.StaleTable) bool { return state.Table == table })
}

func (q *editQueue) publishLocked() {
	next := &pendingEdits{waitUntil: map[string]time.Time{}, replacedCh: make(chan struct{})}
	for table, file := range q.files {
		if !file.isStale {
			continue
		}
		next.staleTables = append(next.staleTables, api.StaleTable{
			Table:     table,
			Reason:    "the edit of " + file.original.Path + " is being merged",
			Since:     file.waitingSince,
			Transient: true,
			IsEdited:  true,
		})
		if !file.original.IsTextTable() {
			next.waitUntil[table] = file.waitingSince.Add(maxLookupWait)
		}
	}
	previous := q.published.Swap(next)
	close(previous.replacedCh)
}
