package adopted

// This file tells the editQueue when to poll the original files. A poll every 100 ms finds every change, but a message from sendmail(1)
// can be faster than that. So on Linux the kernel's notifications cause a poll too, as soon as postmap(1) begins to write.
//
// Polling hundreds of files that often would keep an idle agent busy. While the notifications work, the files therefore take turns. Those
// polls find what no notification reports, such as a change behind a symbolic link.

import (
	"context"
	"maps"
	"slices"
	"time"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/host/dirwatch"
)

const (
	pollInterval = 100 * time.Millisecond

	// maxPolledFiles is how many files are polled in one interval while the notifications work.
	maxPolledFiles = 5
)

// WatchOriginals notices the changes of the original files until ctx ends. It reads none of them.
func (m *Monitor) WatchOriginals(ctx context.Context) {
	var notifier dirwatch.Notifier
	defer notifier.Close()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			directories := slices.Collect(maps.Keys(m.edits.directories()))
			if err := notifier.Watch(directories...); err == nil {
				m.edits.pollNext(maxPolledFiles, time.Now())
			} else {
				m.edits.poll(time.Now())
			}
		case event := <-notifier.Events():
			m.edits.pollPath(event.Name, time.Now())
		case <-notifier.Missed():
			m.edits.poll(time.Now())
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
