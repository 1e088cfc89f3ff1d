// Package filewatch imports a file into a table, and imports it again whenever its entries change.
//
// A half-written file must not become a table. So a file is imported after it has been stable for a
// while (incomplete.go), and never while somebody is known to have it open for writing. A file
// that keeps changing is sampled; see busy.go. A file with errors changes nothing. Several nodes may watch
// identical files for the same table, because an import without differences writes nothing.
//
// The file may also be a database of Postfix; see database.go.
package filewatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/source/filestate"
	"postraft/ops/tables"
)

const defaultPollInterval = time.Second

// The number of polls before the file is read.
const (
	pollsUntilStable  = 5  // after it has changed
	pollsForDatabase  = 1  // likewise, if it is a database
	pollsAfterRetry   = 1  // after a transient error
	pollsAfterFailure = 10 // after other errors
	pollsAfterRefusal = 60 // after it was refused
)

// pollsPerTableCheck is how often a refused file's table is checked for a change, such as a forced
// import or a higher max-removal, that may let the import succeed.
const pollsPerTableCheck = 3

// A Watcher keeps one table equal to one file. Set the exported fields before calling Run.
type Watcher struct {
	Table   string
	Path    string // of the file, or the type:path of a database of Postfix
	Options dict.SourceOptions
	To      tables.Importer
	Logger  *slog.Logger

	// Type is the type of the table, or dict.TypeAliases. Empty means the type of the existing
	// table, or hash if there is none.
	Type string

	// ConfigDir is the configuration directory with which postmap(1) reads a database. Empty means the default.
	ConfigDir string

	// Budget limits the memory for reading the file. Nil means no limit.
	Budget *budget.Budget

	// OnShortage, if not nil, frees memory when the file does not fit the Budget.
	OnShortage func()

	// Format selects text or CSV. By default, the name of the file decides.
	Format tablefile.Options

	// IsCommand makes the advice in errors refer to flags, instead of settings in postraft.cf.
	IsCommand bool

	// Warnings reports why the current file has not been imported. If it is nil, the failures are
	// only logged.
	Warnings *task.Warnings

	// ImportedDigest is the digest of the entries that this node imported last, or empty if it
	// never has. SaveDigest persists it for the next start. If SaveDigest is nil, the file is
	// imported at every start.
	ImportedDigest string
	SaveDigest     func(digest string) error

	// AdoptedDigest is the digest of the entries that a migration has taken from the file, or empty.
	AdoptedDigest string

	// Poll is the interval between checks of the file. Zero means one second, with further checks when the kernel reports a change.
	Poll time.Duration

	// BeforePoll and AfterPoll, if not nil, are called around each check of the file. If the calls cease, the Watcher hangs.
	BeforePoll func(context.Context) filestate.Poll
	AfterPoll  func(filestate.Report)

	state        filestate.State
	current      filestate.Poll // from the last call of BeforePoll
	readAt       uint64         // see filestate.Report
	ownVersion   uint64         // of the table after the last import
	firstEntries *packed.Table  // of the file, while its first import is held back; see first.go

	redirects *dbfile.Redirects // nil until followType needs it
	opened    dict.Name         // the database that Postfix opens for Path; zero for a text, and before the first poll

	importedKeys keyHashes  // of the last version that was imported; nil if none has been since the start
	comparison   comparison // see shared.go
	isHeld       bool       // a large deletion is waiting; see errHeld

	quietPolls  int           // since the file last changed
	lastSeen    fs.FileInfo   // at the last poll; nil if the file did not exist
	sawCreation bool          // the file has been missing or empty since Run was called
	countdown   int           // polls until the file is read; 0 if no read is scheduled
	isUnsettled bool          // the file has not been stable since it last changed
	busy        busyState     // valid while isUnsettled
	lastTable   fsm.TableInfo // before the last attempt to import
	wasRefused  bool          // that attempt was refused because of the table's state
}

// Run watches and imports the file until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	replacedCh := make(chan fs.FileInfo)
	var notifier sync.WaitGroup
	defer notifier.Wait()
	if w.Poll == 0 {
		notifier.Go(func() {
			if err := notifyOfReplacements(ctx, w.Path, replacedCh); err != nil {
				w.Logger.Warn("cannot get notifications of changes, so imports take some seconds longer", "file", w.Path, "err", err)
			}
		})
	}
	w.watch(ctx, replacedCh)
}

// watch polls the file until ctx ends. Between two polls, it handles the versions from notifyOfReplacements.
func (w *Watcher) watch(ctx context.Context, replacedCh <-chan fs.FileInfo) {
	if w.Warnings == nil {
		w.Warnings = &task.Warnings{Logger: w.Logger}
	}
	w.state = filestate.Unread

	// The waits are counted in polls. A ticker would shorten them, because it fires at once after a slow poll.
	nextPoll := time.NewTimer(0)
	defer nextPoll.Stop()
	for ctx.Err() == nil {
		select {
		case <-nextPoll.C:
			w.pollAndReport(ctx)
			nextPoll.Reset(cmp.Or(w.Poll, defaultPollInterval))
		case info := <-replacedCh:
			w.beginPoll(ctx)
			w.handleReplacement(ctx, info)
			w.endPoll()
		case <-ctx.Done():
		}
	}
}

// handleReplacement imports a new database or a renamed text ahead of the polls, if that is safe.
func (w *Watcher) handleReplacement(ctx context.Context, info fs.FileInfo) {
	if w.isDatabase() && info.Name() != filepath.Base(dbfile.FileOf(w.realPath())) {
		return // Postfix does not use the database of that type.
	}
	w.lastSeen = info
	w.awaitStable()
	switch {
	case w.isDatabase():
		w.poll(ctx) // This imports the database, unless it has changed again.
	case w.importAdditions(ctx):
		w.markSettled(ctx, nil)
	default:
		w.lastSeen = nil // The next poll may be imminent, so the wait begins only with that poll.
	}
}

// pollAndReport calls poll between BeforePoll and AfterPoll.
func (w *Watcher) pollAndReport(ctx context.Context) {
	w.beginPoll(ctx)
	w.poll(ctx)
	w.endPoll()
}

func (w *Watcher) beginPoll(ctx context.Context) {
	if w.BeforePoll != nil {
		w.prepare(w.BeforePoll(ctx))
	}
}

func (w *Watcher) endPoll() {
	if w.state == filestate.Imported && !w.isUnsettled {
		w.readAt = w.current.Index
	}
	w.comparison.update(w.current.SharedTable)
	report := filestate.Report{State: w.state, ReadAt: w.readAt, IsHeld: w.isHeld, IsPublished: w.current.IsPublished}

	// In the other states the table is stale or the file is missing, which explains the difference.
	if w.state == filestate.Imported || w.state == filestate.Outdated {
		report.DiffersSince = w.comparison.differsSince
	}
	if w.AfterPoll != nil {
		w.AfterPoll(report)
	}
}

// prepare begins a poll. It has an unchanged file imported again after a restore, and after others have changed a table that the file owns.
func (w *Watcher) prepare(poll filestate.Poll) {
	hasNewRules := poll.IsPublished && !w.current.IsPublished // The stricter ones may have refused the present version.
	wasChanged := poll.OwnedVersion != w.current.OwnedVersion && poll.OwnedVersion != w.ownVersion
	if (hasNewRules || wasChanged) && !w.isUnsettled {
		w.countdown = 1
	}
	w.current = poll
	if !poll.WasRestored {
		return
	}
	if w.isFirstImport() {
		w.AdoptedDigest = "" // The restored entries may be newer than the file's, so the rules for a first import still apply.
	} else {
		w.rememberDigest(unknownDigest)
	}
	w.state = filestate.Unread
	if !w.isUnsettled {
		w.countdown = 1
	}
}

// poll checks the file once, and imports it if that is due.
func (w *Watcher) poll(ctx context.Context) {
	hasNewType := w.followType(ctx)
	info, err := os.Stat(dbfile.FileOf(w.realPath()))
	if err != nil {
		w.lastSeen = nil
		w.sawCreation = true
		w.busy.smallestSize = 0
		w.report(ctx, w.unreadableError(err))
		w.state = filestate.Missing
		return
	}
	if w.state == filestate.Missing {
		w.state = filestate.Unread
	}
	w.sawCreation = w.sawCreation || info.Size() == 0
	w.busy.smallestSize = min(w.busy.smallestSize, info.Size())

	w.quietPolls++
	if !isSameVersion(w.lastSeen, info) {
		w.lastSeen = info
		w.awaitStable()
	} else if w.isDue(ctx) {
		w.pollStable(ctx)
	}
	if hasNewType {
		// One edit of main.cf can replace hash: with lmdb: and end the redirection. The Watcher may learn of the second change first, and
		// must not import the obsolete .db file before it has learned of both.
		w.countdown = pollsUntilStable
	}
	if w.isUnsettled {
		w.pollBusy(ctx)
	}
}

// awaitStable begins the countdown for a file that has changed.
func (w *Watcher) awaitStable() {
	w.isUnsettled = true
	w.quietPolls = 0
	w.countdown = pollsUntilStable
	if w.isDatabase() {
		w.countdown = pollsForDatabase
	}
}

// isDue advances the countdown, and reports whether the unchanged file should be read now.
func (w *Watcher) isDue(ctx context.Context) bool {
	if w.countdown == 0 {
		return false
	}
	w.countdown--
	if w.countdown == 0 {
		return true
	}
	isQuiet := !w.isUnsettled || w.quietPolls > pollsUntilStable
	return w.wasRefused && isQuiet && w.countdown%pollsPerTableCheck == 0 && w.hasTableChanged(ctx)
}

func (w *Watcher) pollStable(ctx context.Context) {
	w.lastTable = fsm.TableInfo{}
	err := w.importFile(ctx)
	if errors.Is(err, errChangedWhileRead) {
		w.awaitStable() // The next version is on its way, so nothing has failed yet.
		return
	}
	if errors.Is(err, errHeld) {
		// The file stays unsettled, and so is sampled. One that changes every half minute would otherwise be held forever.
		w.report(ctx, err)
		w.countdown = pollsUntilTrusted - w.quietPolls
		w.wasRefused = true
		return
	}
	w.markSettled(ctx, err)
}

// markSettled ends the wait for a changed file, whose import has ended with err.
func (w *Watcher) markSettled(ctx context.Context, err error) {
	w.isUnsettled = false
	w.busy = busyState{}
	w.report(ctx, err)
	w.countdown = pollsUntilRetry(err)
	w.wasRefused = err != nil && (w.lastTable.Name != "" || w.state == filestate.Outdated)
}

func (w *Watcher) pollBusy(ctx context.Context) {
	w.busy.polls++
	if w.busy.polls < pollsPerSample {
		return
	}
	w.busy.mayBeRewrite = w.busy.mayBeRewrite || w.isHeld
	err := w.importSample(ctx)
	w.report(ctx, err)

	// After these errors, the next poll may catch a better moment.
	if !errors.Is(err, errBeingWritten) && !errors.Is(err, errChangedWhileRead) && !errors.Is(err, errPartialLine) {
		w.busy.polls = 0
	}
}

// report sets the state of the file, and sets or clears its warning.
func (w *Watcher) report(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	w.state = filestate.After(err)

	// While a deletion is held, the signs of an unfinished file are expected, and nobody needs to act on them.
	w.isHeld = errors.Is(err, errHeld) || w.isHeld && w.state == filestate.Delayed
	if w.isHeld {
		err = nil
	}
	w.Warnings.Report(task.Failure{
		Setting: "watch_file",
		Effect:  fmt.Sprintf("cannot import %s into table %s", w.Path, w.Table),
		Table:   w.Table,
		Impact:  w.impactOf(err),
	}, err)
}

// pollsUntilRetry returns the number of polls after which an import that ended with err is tried
// again. It returns 0 if there is nothing to do until the file changes.
func pollsUntilRetry(err error) int {
	if err == nil {
		return 0
	}
	refusal := api.Classify(err)
	if refusal.Reason == api.ReasonProblems {
		return pollsAfterFailure // A change of another table may remove the problems.
	}
	switch refusal.Kind {
	case api.Retry:
		return pollsAfterRetry
	case api.BadData, api.Full, api.Changed:
		return pollsAfterRefusal
	default:
		return pollsAfterFailure
	}
}
