package adopted

// Somebody who runs "postmap virtual && sendmail jobs" expects the new alias to work at once, but its merge takes a moment. So this file
// keeps a queue of all migrated files, and says which of them are due to be examined. queuedfile.go has the states of one file, and
// pendingedits.go tells the lookups which tables are out of date meanwhile.

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"postraft/ops/adopt/adoptedfile"
)

// An editQueue knows which original files wait to be examined. It is safe for concurrent use, and never waits for a merge.
type editQueue struct {
	published atomic.Pointer[pendingEdits]

	mu    sync.Mutex // guards the fields below, and those of each file
	files map[string]*queuedFile
	order []*queuedFile // the same files, sorted by table
	last  int           // the position in order of the file that pollNext has visited last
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
			file = &queuedFile{}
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
		directories[filepath.Dir(file.original.Path)] = true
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

// due returns the files that are to be examined now. If there are any, it adds all retries, because one edit may make another one valid.
func (q *editQueue) due(now time.Time, versionOf func(table string) clusterVersion) []dueFile {
	q.mu.Lock()
	defer q.mu.Unlock()
	var edits, retries []dueFile
	isRetryDue := false
	for _, file := range q.order {
		switch {
		case file.isWaiting() && file.isReady(now):
			edits = append(edits, file.asDue(now))
		case file.state == retrying:
			retries = append(retries, file.asDue(now))
			isRetryDue = isRetryDue || file.isRetryDue(now, versionOf)
		}
	}
	if len(edits) == 0 && !isRetryDue {
		return nil
	}
	return append(edits, retries...)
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
		return file != nil && file.isWaiting() && !file.waitingSince.After(since)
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
	wasStale := file.isStale()
	file.original = original
	file.finish(due.files, result, now)

	// The file may have changed again during the examination. It is polled before the lookups learn anything, so that its table does not
	// count as current for a moment.
	file.poll(now)
	if wasStale || file.isStale() {
		q.publishLocked()
	}
}
