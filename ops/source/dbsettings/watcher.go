package dbsettings

// When an operator or a control panel edits an original, the agent must take the edit over, or it would lose access after a change of the
// password. Once a second, a Watcher takes these steps:
//
//  1. It reads each original. A new version starts an edit (edit.go).
//  2. If that version is still there in the next check, it merges the changed settings into those in effect. The wait keeps it from using a
//     file that is half written.
//  3. It tests the merged settings on the server. A test that fails is repeated later (retry.go), and reported meanwhile (failures.go).
//  4. It puts the settings into effect, and saves them.
//
// Invariant: an edit that changes a setting takes effect only after its test has passed. Until then, the previous settings remain.

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"postraft/ops/host/task"
	"postraft/ops/source"
	"postraft/proxy"
	"postraft/proxy/master"
)

// checkInterval is how often the originals are read.
const checkInterval = time.Second

// ErrUnreadable means that an original has changed, and that neither the agent nor a front end has read it.
var ErrUnreadable = errors.New("the agent may not read it, and Postfix has not started a front end that passes it on")

// Config connects a Watcher to the agent. All fields are required.
type Config struct {
	Store    *Store // has the settings in effect
	Logger   *slog.Logger
	Warnings *task.Warnings

	// Sources returns the sources that the relay defines, by raft table.
	Sources func() map[string]source.Source

	// Test tries each candidate on its server, and returns an error or nil for each. See Tester.Test.
	Test func(ctx context.Context, candidates []source.Source) []error

	// IsFailing reports whether a raft table cannot be read from its server with the settings in effect. It must not block.
	IsFailing func(table string) bool

	// RefusedNodes returns the nodes whose syncs of a raft table fail because its server refuses this login. It must not block.
	RefusedNodes func(table, login string) []string

	// LastRefusal returns when the reader of a raft table has last tried a refused login, if that is known. It must not block.
	LastRefusal func(table string) time.Time

	// UseOf says how Postfix's lookups in a table such as mysql:/etc/postfix/alias.cf have fared.
	UseOf func(table string) proxy.CopyUse

	// NoteWorkingLogin is sourcesync.Coordinator.NoteWorkingLogin.
	NoteWorkingLogin func(ctx context.Context, table, login string, answered time.Time)
}

// A Watcher puts the edits of originals into effect. Its methods are safe for concurrent use.
type Watcher struct {
	config       Config
	refusalTimes refusalTimes

	// Only the goroutine of Run uses these.
	edits    map[string]*edit    // the latest edit of each original, by the path of its duplicate
	refusals map[string]*refusal // the logins that a server has refused, by source.Source.Login

	mu            sync.Mutex                // guards the fields below
	received      map[string]source.Version // the originals from Receive, by path
	failed        []edit                    // the edits to report, as of the last check
	checkedLogins map[string]fileLogin      // by raft table, as of the last check
	logins        map[string]fileLogin      // the same, updated from received; the map is replaced, and never modified
}

// NewWatcher returns a Watcher, which does nothing until Run is called.
func NewWatcher(config Config) *Watcher {
	return &Watcher{
		config:   config,
		edits:    map[string]*edit{},
		refusals: map[string]*refusal{},
		received: map[string]source.Version{},
	}
}

// Receive takes the content of originals from a front end. Often only root may read those files. The agent does not run as root, but the
// front end does when Postfix starts it.
func (w *Watcher) Receive(files []master.TableFile) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, file := range files {
		w.received[file.Path] = source.Version{Text: file.Text, Modified: file.Modified}
	}
	w.logins = w.withReceivedFilesLocked(w.checkedLogins)
}

// Run watches the originals until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	task.Every(ctx, checkInterval, func() { w.check(ctx) })
}

// check takes the four steps for all originals.
func (w *Watcher) check(ctx context.Context) {
	isInUse := map[string]bool{} // by the path of the duplicate, which several tables may share
	sources := w.config.Sources()
	for _, table := range slices.Sorted(maps.Keys(sources)) {
		duplicate, hasDuplicate := sources[table].Duplicate()
		if hasDuplicate && !isInUse[duplicate.Path] {
			isInUse[duplicate.Path] = true
			w.checkOriginal(table, duplicate)
		}
	}
	maps.DeleteFunc(w.edits, func(path string, _ *edit) bool { return !isInUse[path] })

	for _, latest := range w.edits {
		w.noteWorkingLogin(ctx, latest)
	}
	if due := w.dueEdits(); len(due) > 0 {
		w.testAndApply(ctx, due)
	}

	err := w.config.Store.save(func(path string) bool { return isInUse[path] })
	w.config.Warnings.Report(task.Failure{Effect: "the settings of SQL and LDAP tables are not saved in the data directory"}, err)
	w.publishLogins(sources)
	w.observeRefusals()
	w.publishFailures()
}

// checkOriginal takes steps 1 and 2 for the original of one duplicate.
func (w *Watcher) checkOriginal(table string, duplicate source.Duplicate) {
	previous := w.edits[duplicate.Path]
	latest := w.readEdit(table, duplicate)
	switch {
	case latest == nil:
		delete(w.edits, duplicate.Path)
	case previous == nil:
		latest.postfixLogin = parsePostfixLogin(latest.duplicate.Original, latest.original.Text)
		w.edits[duplicate.Path] = latest
	case previous.isSupersededBy(latest):
		latest.login = previous.login // merge compares the new login with this one.
		latest.postfixLogin = parsePostfixLogin(latest.duplicate.Original, latest.original.Text)
		w.edits[duplicate.Path] = latest
	case previous.state == settling:
		w.merge(previous)
	}
}

// readEdit returns the present version of an original as a new edit, or nil if there is nothing to take over.
func (w *Watcher) readEdit(table string, duplicate source.Duplicate) *edit {
	settings, err := w.config.Store.current(duplicate)
	if err != nil {
		return nil // The sync of the table reports this error.
	}
	e := &edit{
		table:     table,
		duplicate: duplicate,
		settings:  settings,
		state:     settling,
		noticed:   time.Now(),
	}
	e.original, e.err = w.readOriginal(duplicate.Original.Map)
	if e.err == nil {
		return e
	}
	if !duplicate.IsRewrittenSince(settings) {
		return nil // The original is missing, or its size and time show no edit.
	}
	e.state = unreadable
	return e
}

// readOriginal returns the present version of an original. If the agent may not read the file, that is the version from Receive.
func (w *Watcher) readOriginal(path string) (source.Version, error) {
	original, err := source.ReadVersion(path)
	if !errors.Is(err, fs.ErrPermission) {
		return original, err
	}

	w.mu.Lock()
	received, isReceived := w.received[path]
	w.mu.Unlock()
	if !isReceived {
		return source.Version{}, ErrUnreadable
	}
	info, err := os.Stat(path)
	if err != nil {
		return received, nil // The agent may not even see the file, so it relies on the front end to notice a change.
	}
	isCurrent := info.Size() == int64(len(received.Text)) && info.ModTime().Equal(received.Modified)
	if !isCurrent {
		return source.Version{}, ErrUnreadable
	}
	return received, nil
}

// merge is step 2. It computes the settings that result from an edit, and decides whether they need a test.
func (w *Watcher) merge(e *edit) {
	e.merged, e.changedNames, e.err = e.duplicate.MergeOriginal(e.settings, e.original)
	if e.err != nil {
		e.state = finished
		return
	}
	if len(e.changedNames) == 0 {
		w.apply(e) // No setting differs, but the merged text records that this version of the original has been seen.
		return
	}

	// A refused login is not tried again for a long time, so that the server does not lock the account. But an operator who edits the file
	// again and keeps the login has probably corrected the account.
	login := e.duplicate.Source(e.merged).Login()
	if login == e.login {
		delete(w.refusals, login)
	}
	e.login = login
	e.state = awaitingTest
}

// testAndApply takes steps 3 and 4 for some merged edits.
func (w *Watcher) testAndApply(ctx context.Context, edits []*edit) {
	var candidates []source.Source
	for _, e := range edits {
		candidates = append(candidates, e.duplicate.Source(e.merged))
	}
	wasFailing := w.failingLogins(edits)
	errs := w.config.Test(ctx, candidates)
	if ctx.Err() != nil {
		return
	}
	for i, e := range edits {
		e.err = errs[i]
	}
	w.scheduleRetries(edits, wasFailing)

	for _, e := range edits {
		if e.err == nil {
			w.apply(e)
			w.config.Logger.Info("new settings have passed their test",
				"table", e.table, "file", e.duplicate.Original.Map, "settings", e.changedNames)
		}
	}
}

// apply puts the merged settings of an edit into effect.
func (w *Watcher) apply(e *edit) {
	w.config.Store.replace(e.duplicate, e.settings, e.merged)
	e.state = finished
}
