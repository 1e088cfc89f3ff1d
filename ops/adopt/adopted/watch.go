package adopted

// This file tells the editQueue when to poll the original files. A poll every 100 ms finds every change, but a message from sendmail(1)
// can be faster than that. So on Linux the kernel's notifications cause a poll too, as soon as postmap(1) begins to write.
//
// The notifications only save time, so their errors are ignored.

import (
	"context"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"

	"postraft/ops/adopt/adoptedfile"
)

const pollInterval = 100 * time.Millisecond

// WatchOriginals notices the changes of the original files until ctx ends. It reads none of them.
func (m *Monitor) WatchOriginals(ctx context.Context) {
	var notifier notifier
	defer notifier.close()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()

	var paths []string
	for {
		select {
		case <-ticker.C:
			paths = m.edits.paths()
			notifier.watchDirectoriesOf(paths)
			m.edits.poll(time.Now())
		case event := <-notifier.events:
			// A prefix matches both a text and its database, such as virtual and virtual.db.
			if slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(event.Name, path) }) {
				m.edits.poll(time.Now())
			}
		case <-notifier.errors:
		case <-ctx.Done():
			return
		}
	}
}

// updateQueueLocked gives the queue the files whose edits the agent merges.
func (m *Monitor) updateQueueLocked(settings Settings) {
	var originals []adoptedfile.Original
	for _, f := range m.originals.Sorted() {
		if f.IsRetired {
			continue // Postfix reads this file itself again.
		}
		if settings.Manages(f.AdoptedFile) {
			continue // The agent already keeps this file and its table in sync, as for a watched file.
		}
		// Right after a start, the monitor has not yet found out which files are migrated. It assumes all, so that it misses no edit.
		if f.IsMigrated() || !m.areOriginalsKnown {
			originals = append(originals, f.Original)
		}
	}
	m.edits.setFiles(originals, time.Now())
}

// A notifier reports the changes in some directories. The zero value watches none, and its channels block.
type notifier struct {
	watcher *fsnotify.Watcher
	events  <-chan fsnotify.Event
	errors  <-chan error
}

func (n *notifier) watchDirectoriesOf(paths []string) {
	if runtime.GOOS != "linux" || len(paths) == 0 {
		return // With kqueue, a watch would open every file in /etc.
	}
	if n.watcher == nil {
		watcher, err := fsnotify.NewWatcher()
		if err != nil {
			return
		}
		*n = notifier{watcher: watcher, events: watcher.Events, errors: watcher.Errors}
	}
	watched := n.watcher.WatchList()
	for _, path := range paths {
		if dir := filepath.Dir(path); !slices.Contains(watched, dir) {
			n.watcher.Add(dir)
		}
	}
}

func (n *notifier) close() {
	if n.watcher != nil {
		n.watcher.Close()
	}
}
