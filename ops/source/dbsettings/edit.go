package dbsettings

// This file describes one edit of an original, such as a new password, on its way into the agent's settings:
//
//	settling ─> awaitingTest ─> finished
//
// An edit that the agent may not read stays unreadable instead, until the front end passes the file on.

import (
	"bytes"
	"time"

	"postraft/ops/source"
)

// An edit is one version of an original, and what has become of it. A later version starts a new edit.
type edit struct {
	table     string // the raft table that is read with these settings
	duplicate source.Duplicate
	settings  source.Version // those that were in effect when the edit was noticed
	original  source.Version // empty in the state unreadable
	state     editState
	noticed   time.Time
	err       error // why it cannot be read or merged, or why its last test has failed

	// These are set from the state awaitingTest on.
	merged       []byte   // the settings with the edit
	changedNames []string // of the settings that the edit changes
	retry        backoff

	// login identifies the hosts, the account and the password in merged. Before the merge, it is that of the previous edit, or empty.
	login string

	// postfixLogin is the login in original. It differs from login if the agent has an account of its own.
	postfixLogin postfixLogin
}

type editState int

const (
	unreadable   editState = iota + 1 // only the size or the time shows that there is an edit
	settling                          // it was read once; a program that is still writing the file would change it before the next check
	awaitingTest                      // it has not passed its test
	finished                          // it is in effect, or it cannot be merged
)

// hasOutcome reports whether the edit is in effect, or has failed in its merge or in a test.
func (e *edit) hasOutcome() bool {
	hasFailedTest := e.state == awaitingTest && e.err != nil
	return e.state == finished || hasFailedTest
}

// isSupersededBy reports whether a later look at the same original has found something new.
func (e *edit) isSupersededBy(latest *edit) bool {
	if !bytes.Equal(e.settings.Text, latest.settings.Text) {
		return true // The edit was merged into other settings than those now in effect.
	}
	if latest.state != unreadable && !bytes.Equal(e.original.Text, latest.original.Text) {
		return true
	}

	// No new content is known. A control panel may rewrite a file regularly with the same content, and that must not repeat a failed test,
	// which could lock the account.
	hasFailed := e.err != nil && e.state != unreadable
	if hasFailed {
		return false
	}
	if latest.state == unreadable {
		return e.state != unreadable
	}
	return !e.original.Modified.Equal(latest.original.Modified)
}
