package filewatch

// Polls alone cannot tell a complete file from one that a script is still writing, so they wait five seconds for it to become quiet. Two
// kinds of change may need no such wait, and the kernel's notifications reveal them:
//
//   - A text was renamed into place. Its name appears in the directory, and no write follows. The Watcher imports it at once if it only
//     adds keys.
//   - A database has changed. Postfix uses it at once too, and postmap(1) locks it against readers until it is complete.
//
// Notifications only save time. If they fail, for example on a network file system, the polls still find every change.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fsnotify/fsnotify"

	"postraft/dict"
	"postraft/ops/host/dirwatch"
	"postraft/ops/postfix/dbfile"
)

// settleTime is how long no further notification must arrive. A program that has created a file writes to it within that time.
const settleTime = 100 * time.Millisecond

// notifyOfReplacements sends the description of a watched file after each such change, until ctx ends.
func notifyOfReplacements(ctx context.Context, watched string, replacedCh chan<- fs.FileInfo) error {
	var notifier dirwatch.Notifier
	defer notifier.Close()
	retry := time.NewTicker(defaultPollInterval)
	defer retry.Stop()

	paths := possibleFiles(watched)
	var candidate fs.FileInfo // is sent, unless a notification arrives before settledCh fires
	var settledCh <-chan time.Time
	for {
		// After any other error, the directory is missing or unreadable, and a later attempt may succeed.
		err := notifier.Watch(filepath.Dir(paths[0]))
		if errors.Is(err, dirwatch.ErrNoInstance) {
			return err
		}
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}

		var sendCh chan<- fs.FileInfo
		if candidate != nil && settledCh == nil {
			sendCh = replacedCh
		}

		select {
		case event := <-notifier.Events():
			if slices.Contains(paths, filepath.Clean(event.Name)) {
				candidate = candidateAfter(event, watched, candidate)
				settledCh = time.After(settleTime)
			}
		case <-notifier.Missed():
			candidate = nil // The notification of a write may have been lost.
		case <-settledCh:
			settledCh = nil
		case sendCh <- candidate:
			candidate = nil
		case <-retry.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// possibleFiles returns the file of a text, or those that a database can have as its type changes. They are all in one directory.
func possibleFiles(watched string) []string {
	paths := []string{filepath.Clean(dbfile.FileOf(watched))}
	if database, isDatabase := dbfile.ParseName(watched); isDatabase {
		for _, suffix := range dict.DatabaseSuffixes(dict.SingleFileDatabaseTypes()) {
			paths = append(paths, filepath.Clean(database.Map+suffix))
		}
	}
	return paths
}

// candidateAfter returns the version of a watched file that is to be sent after an event, or nil. before is the previous candidate.
func candidateAfter(event fsnotify.Event, watched string, before fs.FileInfo) fs.FileInfo {
	_, isDatabase := dbfile.ParseName(watched)
	if !isDatabase && event.Op == fsnotify.Chmod {
		return before
	}
	if !isDatabase && event.Op != fsnotify.Create {
		return nil
	}
	info, err := os.Stat(event.Name)
	if err != nil || info.Size() == 0 { // An empty file may have been created by a script that has yet to write its first line.
		return nil
	}
	return info
}
