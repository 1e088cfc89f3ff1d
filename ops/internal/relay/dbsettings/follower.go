package dbsettings

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict/source"
	"postraft/ops/internal/support/task"
	"postraft/proxy/master"
)

const (
	// checkInterval is how often the originals are read.
	checkInterval = time.Second

	// handOverTime is how long an edit that the agent cannot read is not reported. The front end normally passes it on within that time.
	handOverTime = 10 * time.Second
)

// ErrUnreadable means that an original has changed, and that neither the agent nor a front end has read it.
var ErrUnreadable = errors.New("the agent may not read it, and Postfix has not started a front end that passes it on")

// Config connects a Follower to the agent. All fields are required.
type Config struct {
	Store    *Store
	Logger   *slog.Logger
	Warnings *task.Warnings

	// Sources returns the sources that the relay defines, by raft table.
	Sources func() map[string]source.Source

	// Test is Tester.Test.
	Test func(ctx context.Context, candidates []source.Source) []error

	// IsFailing reports whether the reader of a raft table cannot read its server. It must not block.
	IsFailing func(table string) bool
}

// A Follower puts the edits of originals into effect. Its methods are safe for concurrent use.
type Follower struct {
	config Config

	// Only Run uses these.
	edits    map[string]*edit    // by the path of the duplicate
	refusals map[string]*refusal // by source.Source.Login

	mu       sync.Mutex                // guards the fields below
	passedOn map[string]source.Version // the originals from front ends, by path
	failed   []edit                    // as of the last check
}

// An edit is the latest version of an original, and what has become of it.
type edit struct {
	table     string
	duplicate source.Duplicate
	settings  source.Version // those that were in effect when the edit was noticed
	original  source.Version
	state     editState
	noticed   time.Time
	err       error // why the edit is not in effect; nil before its first test

	// These are set from the state awaitingTest on.
	merged []byte   // the settings with the edit
	names  []string // of the edited settings
	retry  backoff

	// login is that of merged. Until then, it is that of the previous edit, or empty.
	login string
}

type editState int

const (
	unreadable   editState = iota + 1 // only the size or the time shows that there is an edit
	settling                          // it was read once; a program that is still writing the file would change it before the next check
	awaitingTest                      // it has not passed its test
	finished                          // it is in effect, or it cannot be merged
)

// A Failure is an edit of an original that is not in effect.
type Failure struct {
	Table    string // the raft table
	Original string // the path of Postfix's file
	Err      error  // has no password
}

// NewFollower returns a Follower, which does nothing until Run is called.
func NewFollower(config Config) *Follower {
	return &Follower{
		config:   config,
		edits:    map[string]*edit{},
		refusals: map[string]*refusal{},
		passedOn: map[string]source.Version{},
	}
}

// Receive takes the originals that a front end has passed on.
func (f *Follower) Receive(files []master.TableFile) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, file := range files {
		f.passedOn[file.Path] = source.Version{Text: file.Text, Modified: file.Modified}
	}
}

// Failures returns the edits that are not in effect, sorted by their originals.
func (f *Follower) Failures() []Failure {
	f.mu.Lock()
	failed := f.failed
	f.mu.Unlock()

	var failures []Failure
	for _, e := range failed {
		// A repair may have replaced the settings since the last check.
		settings, err := f.config.Store.current(e.duplicate)
		if err == nil && bytes.Equal(settings.Text, e.settings.Text) {
			failures = append(failures, Failure{Table: e.table, Original: e.duplicate.Original.Map, Err: e.err})
		}
	}
	slices.SortFunc(failures, func(a, b Failure) int { return strings.Compare(a.Original, b.Original) })
	return failures
}

// HasUntestedEdit reports whether the original of a Postfix table, such as mysql:/etc/postfix/alias.cf, has an edit that has not passed its
// test. It looks at the file itself, because Postfix may use an edit before the next check has noticed it.
func (f *Follower) HasUntestedEdit(table string) bool {
	for _, from := range f.config.Sources() {
		d, ok := from.Duplicate()
		if !ok || d.Original.String() != table {
			continue
		}
		settings, err := f.config.Store.current(d)
		if err == nil && d.IsRewrittenSince(settings) {
			return true
		}
		// If the agent may not even see the file, it knows an edit only from the front end.
		if slices.ContainsFunc(f.Failures(), func(failure Failure) bool { return failure.Original == d.Original.Map }) {
			return true
		}
	}
	return false
}

// Run follows the originals until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	task.Every(ctx, checkInterval, func() { f.check(ctx) })
}

// check reads the originals, tests the edits that are due, and publishes the outcome.
func (f *Follower) check(ctx context.Context) {
	isInUse := map[string]bool{}
	sources := f.config.Sources()
	for _, table := range slices.Sorted(maps.Keys(sources)) {
		if d, ok := sources[table].Duplicate(); ok && !isInUse[d.Path] {
			isInUse[d.Path] = true
			f.observe(table, d)
		}
	}
	maps.DeleteFunc(f.edits, func(path string, _ *edit) bool { return !isInUse[path] })

	if due := f.dueEdits(); len(due) > 0 {
		f.test(ctx, due)
	}

	err := f.config.Store.save(func(path string) bool { return isInUse[path] })
	f.config.Warnings.Report(task.Failure{Effect: "the settings of SQL and LDAP tables are not saved in the data directory"}, err)
	f.publishFailures()
}

// observe reads one original, and advances its edit as far as that is possible without the server.
func (f *Follower) observe(table string, d source.Duplicate) {
	settings, err := f.config.Store.current(d)
	if err != nil {
		delete(f.edits, d.Path) // The source reports the error.
		return
	}
	latest := &edit{table: table, duplicate: d, settings: settings, state: settling, noticed: time.Now()}
	latest.original, err = f.readOriginal(d.Original.Map)
	if err != nil && !d.IsRewrittenSince(settings) {
		delete(f.edits, d.Path) // The original is missing, or has no edit.
		return
	}
	if err != nil {
		latest.state = unreadable
		latest.err = err
	}

	known := f.edits[d.Path]
	switch {
	case known == nil:
		f.edits[d.Path] = latest
	case known.isSupersededBy(latest):
		latest.login = known.login
		f.edits[d.Path] = latest
	case known.state == settling:
		f.merge(known)
	}
}

// isSupersededBy reports whether a later look at the same original has found something new.
func (e *edit) isSupersededBy(latest *edit) bool {
	hasFailed := e.err != nil && e.state != unreadable
	switch {
	case !bytes.Equal(e.settings.Text, latest.settings.Text):
		return true
	case latest.state == unreadable:
		// A panel may rewrite a file regularly. Only its content shows whether that is a reason to repeat a failed test.
		return e.state != unreadable && !hasFailed
	case !bytes.Equal(e.original.Text, latest.original.Text):
		return true
	default:
		return !e.original.Modified.Equal(latest.original.Modified) && !hasFailed
	}
}

// readOriginal returns the present version of an original, from the file or else from a front end.
func (f *Follower) readOriginal(path string) (source.Version, error) {
	original, err := source.ReadVersion(path)
	if !errors.Is(err, fs.ErrPermission) {
		return original, err
	}

	f.mu.Lock()
	original, isPassedOn := f.passedOn[path]
	f.mu.Unlock()
	info, err := os.Stat(path) // If the agent may not even do this, it relies on the front end to notice a change.
	isOutdated := err == nil && (info.Size() != int64(len(original.Text)) || !info.ModTime().Equal(original.Modified))
	if !isPassedOn || isOutdated {
		return source.Version{}, ErrUnreadable
	}
	return original, nil
}

// merge derives the new settings of an edit. If none has changed, there is nothing to test.
func (f *Follower) merge(e *edit) {
	e.state = finished
	e.merged, e.names, e.err = e.duplicate.MergeOriginal(e.settings, e.original)
	if e.err != nil {
		return
	}
	if len(e.names) == 0 {
		f.config.Store.replace(e.duplicate, e.settings, e.merged)
		return
	}

	login := e.duplicate.Source(e.merged).Login()
	if login == e.login {
		delete(f.refusals, login) // See retry.go.
	}
	e.login = login
	e.state = awaitingTest
}

// test tries some edits, and puts those that work into effect.
func (f *Follower) test(ctx context.Context, edits []*edit) {
	var candidates []source.Source
	for _, e := range edits {
		candidates = append(candidates, e.duplicate.Source(e.merged))
	}
	wasFailing := f.failingLogins(edits)
	errs := f.config.Test(ctx, candidates)
	if ctx.Err() != nil {
		return
	}
	f.scheduleRetries(edits, errs, wasFailing)
	for _, e := range edits {
		if e.err != nil {
			continue
		}
		e.state = finished
		f.config.Store.replace(e.duplicate, e.settings, e.merged)
		f.config.Logger.Info("new settings have passed their test", "table", e.table, "file", e.duplicate.Original.Map, "settings", e.names)
	}
}

func (f *Follower) publishFailures() {
	var failed []edit
	for _, e := range f.edits {
		isExpected := e.state == unreadable && time.Since(e.noticed) < handOverTime
		if e.err != nil && !isExpected {
			failed = append(failed, *e)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failed = failed
}
