package adopted

// This file tells the editQueue when to poll the original files. A poll every 100 ms finds every change, but a message from sendmail(1)
// can be faster than that. So on Linux the kernel's notifications cause a poll too, as soon as postmap(1) begins to write.
//
// Polling hundreds of files that often would keep an idle agent busy. While the notifications work, the files therefore take turns. Those
// polls find what no notification reports, such as a change behind a symbolic link.

import (
	"context"
	"maps"
	"runtime"
	"time"

	"github.com/fsnotify/fsnotify"

	"postraft/ops/adopt/adoptedfile"
)

const (
	pollInterval = 100 * time.Millisecond

	// maxPolledFiles is how many files are polled in one interval while the notifications work.
	maxPolledFiles = 5
)

// WatchOriginals notices the changes of the original files until ctx ends. It reads none of them.
func (m *Monitor) WatchOriginals(ctx context.Context) {
	var notifier notifier
	defer notifier.close()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			if notifier.watch(m.edits.directories()) {
				m.edits.pollNext(maxPolledFiles, time.Now())
			} else {
				m.edits.poll(time.Now())
			}
		case event := <-notifier.events:
			m.edits.pollPath(event.Name, time.Now())
		case <-notifier.errors:
			m.edits.poll(time.Now()) // The kernel may have dropped events.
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
		originals = append(originals, f.Original)
	}
	m.edits.setFiles(originals, time.Now())
}

// A notifier reports the changes in some directories. The zero value watches none, and its channels block.
type notifier struct {
	watcher *fsnotify.Watcher
	events  <-chan fsnotify.Event
	errors  <-chan error
}

// watch adds the directories that are not watched yet. It reports whether all are watched now.
func (n *notifier) watch(directories map[string]bool) bool {
	if runtime.GOOS != "linux" || len(directories) == 0 {
		return false // With kqueue, a watch would open every file in /etc.
	}
	if n.watcher == nil {
		watcher, err := fsnotify.NewWatcher()
		if err != nil {
			return false
		}
		*n = notifier{watcher: watcher, events: watcher.Events, errors: watcher.Errors}
	}
	missing := maps.Clone(directories)
	for _, dir := range n.watcher.WatchList() {
		delete(missing, dir)
	}
	watchesAll := true
	for dir := range missing {
		if err := n.watcher.Add(dir); err != nil {
			watchesAll = false
		}
	}
	return watchesAll
}

func (n *notifier) close() {
	if n.watcher != nil {
		n.watcher.Close()
	}
}
