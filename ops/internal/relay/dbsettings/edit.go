package dbsettings

import (
	"bytes"
	"time"

	"postraft/dict/source"
)

// An edit is one version of an original, and what has become of it. It normally goes from settling through awaitingTest to finished. A
// later version starts a new edit.
type edit struct {
	table     string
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

// isSupersededBy reports whether a later look at the same original has found something new.
func (e *edit) isSupersededBy(latest *edit) bool {
	// A control panel may rewrite a file regularly with the same content. That must not repeat a failed test, which could lock the account.
	hasFailed := e.err != nil && e.state != unreadable
	switch {
	case !bytes.Equal(e.settings.Text, latest.settings.Text):
		return true
	case latest.state == unreadable:
		return e.state != unreadable && !hasFailed
	case !bytes.Equal(e.original.Text, latest.original.Text):
		return true
	default:
		return !e.original.Modified.Equal(latest.original.Modified) && !hasFailed
	}
}
