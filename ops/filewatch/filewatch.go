// Package filewatch imports a file into a table, and imports it again whenever its entries change.
//
// A file is imported only after it has been stable for a while and nobody has it open for writing,
// so a half-written file never becomes a table. A file with errors changes nothing. Several nodes
// may watch identical files for the same table, because an import without differences writes nothing.
package filewatch

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/fsutil"
	"postraft/ops/internal/task"
)

const defaultPollInterval = time.Second

// The number of polls before the file is read.
const (
	pollsUntilStable  = 5  // after it has changed
	pollsAfterRetry   = 1  // after a transient error
	pollsAfterFailure = 10 // after other errors
	pollsAfterRefusal = 60 // after it was refused; meanwhile somebody may import it by hand
)

// A Watcher keeps one table equal to one file. Set the exported fields before calling Run.
type Watcher struct {
	Table   string
	Path    string
	Options dict.SourceOptions
	To      api.Importer
	Logger  *slog.Logger

	// Type is the type of the table, or dict.TypeAliases. Empty means the type of the existing
	// table, or hash if there is none.
	Type string

	// Warnings reports why the current file has not been imported. If it is nil, the failures are
	// only logged.
	Warnings *task.Warnings

	// ImportedDigest is the digest of the entries that this node imported last, or empty if it
	// never has. SaveDigest persists it for the next start. If SaveDigest is nil, the file is
	// imported at every start.
	ImportedDigest string
	SaveDigest     func(digest string) error

	// Poll is the interval between checks of the file. Zero means one second.
	Poll time.Duration

	firstDigest string // of the first content that was read; see noteContent
	edited      bool   // the file has had another content since
}

// Run watches and imports the file until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	if w.Warnings == nil {
		w.Warnings = &task.Warnings{Logger: w.Logger}
	}
	var lastSeen fs.FileInfo
	countdown := 0 // polls until the file is read; 0 if no read is scheduled

	task.Every(ctx, cmp.Or(w.Poll, defaultPollInterval), func() {
		info, err := os.Stat(w.Path)
		if err != nil {
			lastSeen = nil
			w.report(ctx, unreadableError(err))
			return
		}
		if !fsutil.Unchanged(lastSeen, info) {
			lastSeen = info
			countdown = pollsUntilStable
			return
		}
		if countdown == 0 {
			return
		}
		countdown--
		if countdown == 0 {
			err := w.importFile(ctx)
			w.report(ctx, err)
			countdown = pollsUntilRetry(err)
		}
	})
}

// report sets or clears the warning about the file.
func (w *Watcher) report(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	w.Warnings.Report(task.Failure{
		Setting: "watch_file",
		Effect:  fmt.Sprintf("%s is not imported into table %s", w.Path, w.Table),
	}, err)
}

// pollsUntilRetry returns the number of polls after which an import that ended with err is tried
// again. It returns 0 if there is nothing to do until the file changes.
func pollsUntilRetry(err error) int {
	if err == nil {
		return 0
	}
	switch api.Classify(err).Kind {
	case api.Retry:
		return pollsAfterRetry
	case api.BadData, api.Full, api.Changed:
		return pollsAfterRefusal
	default:
		return pollsAfterFailure
	}
}
