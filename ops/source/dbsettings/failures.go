package dbsettings

// The agent takes over an edit of an original only after a test. Until then Postfix and the agent use different settings, such as two
// passwords. This file tells the rest of the agent about those edits, so that "postraft status" can name them.

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"postraft/ops/source"
)

// handOverTime is how long an edit that the agent cannot read is not reported. The front end normally passes it on within that time.
const handOverTime = 10 * time.Second

// A Failure is an edit of an original that is not in effect.
type Failure struct {
	Table    string // the raft table
	Original string // the path of Postfix's file
	Err      error  // has no password
}

// publishFailures makes the outcome of a check available to other goroutines.
func (w *Watcher) publishFailures() {
	var failed []edit
	for _, e := range w.edits {
		awaitsFrontEnd := e.state == unreadable && time.Since(e.noticed) < handOverTime
		if e.err != nil && !awaitsFrontEnd {
			failed = append(failed, *e)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failed = failed
}

// Failures returns the edits that are not in effect, sorted by their originals.
func (w *Watcher) Failures() []Failure {
	w.mu.Lock()
	failed := w.failed
	w.mu.Unlock()

	var failures []Failure
	for _, e := range failed {
		// A repair may have replaced the settings since the last check.
		settings, err := w.config.Store.current(e.duplicate)
		if err == nil && bytes.Equal(settings.Text, e.settings.Text) {
			failures = append(failures, Failure{Table: e.table, Original: e.duplicate.Original.Map, Err: e.err})
		}
	}
	slices.SortFunc(failures, func(a, b Failure) int { return strings.Compare(a.Original, b.Original) })
	return failures
}

// RejectedSource returns the source of a raft table as an edit that has failed its test would make it. Postfix uses that edit regardless.
func (w *Watcher) RejectedSource(table string) (edited source.Source, exists bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.failed {
		if e.table == table && e.merged != nil {
			return e.duplicate.Source(e.merged), true
		}
	}
	return source.Source{}, false
}

// HasUntestedEdit reports whether the original of a Postfix table, such as mysql:/etc/postfix/alias.cf, has an edit that has not passed its
// test. It looks at the file itself, because Postfix may use an edit before the next check has noticed it.
func (w *Watcher) HasUntestedEdit(table string) bool {
	for _, from := range w.config.Sources() {
		d, ok := from.Duplicate()
		if !ok || d.Original.String() != table {
			continue
		}
		settings, err := w.config.Store.current(d)
		if err == nil && d.IsRewrittenSince(settings) {
			return true
		}
		// If the agent may not even see the file, it knows an edit only from the front end.
		if slices.ContainsFunc(w.Failures(), func(failure Failure) bool { return failure.Original == d.Original.Map }) {
			return true
		}
	}
	return false
}
