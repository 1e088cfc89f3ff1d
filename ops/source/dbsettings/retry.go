package dbsettings

// This file decides when the failed test of an edit is repeated.
//
// Servers lock an account after a few failed logins, and Postfix uses the same account. So a refused login is repeated only if there is a
// reason to expect another result:
//
//   - One of its files has been edited again, and still has that login.
//   - The settings in effect have begun to fail. The operator has probably edited the file first, and has now changed the password.
//   - Postfix's lookups have failed, and work again; see package loginpause.
//   - A long time has passed.
//
// Any other failure, such as a server that is down, is retried soon and then less often.

import (
	"errors"
	"maps"
	"time"

	"postraft/ops/source"
	"postraft/ops/source/internal/loginpause"
)

// The pause after a failure starts at the first value, and doubles up to the second.
const (
	minFailurePause = 2 * time.Second
	maxFailurePause = time.Minute

	minRefusalPause = 15 * time.Minute
	maxRefusalPause = 4 * time.Hour
)

// A backoff says when to try again. Its zero value is due at once.
type backoff struct {
	pause time.Duration
	due   time.Time
}

func (b *backoff) extend(shortest, longest time.Duration) {
	b.pause = min(max(2*b.pause, shortest), longest)
	b.due = time.Now().Add(b.pause)
}

func (b *backoff) isDue() bool {
	return !time.Now().Before(b.due)
}

// A refusal says that a server has refused a login. It holds back all edits with that login, including later ones.
type refusal struct {
	backoff
	loginPause *loginpause.Pause
	err        error
	triedAt    time.Time
	wasFailing bool // the settings in effect were failing in the previous check
}

// dueEdits returns the edits to test now.
func (w *Watcher) dueEdits() []*edit {
	var waiting []*edit
	for _, e := range w.edits {
		if e.state == awaitingTest {
			waiting = append(waiting, e)
		}
	}

	isFailing := w.failingLogins(waiting)
	for login, refused := range w.refusals {
		if isFailing[login] && !refused.wasFailing {
			refused.due = time.Now()
		}
		refused.wasFailing = isFailing[login]
	}

	var due []*edit
	for _, e := range waiting {
		refused := w.refusals[e.login]
		switch {
		case refused != nil && !refused.isDue():
			e.err = refused.err
		case e.retry.isDue():
			due = append(due, e)
		}
	}
	return due
}

// failingLogins returns the logins of those edits whose tables cannot be read with the settings in effect.
func (w *Watcher) failingLogins(edits []*edit) map[string]bool {
	isFailing := map[string]bool{}
	for _, e := range edits {
		if w.config.IsFailing(e.table) {
			isFailing[e.login] = true
		}
	}
	return isFailing
}

// scheduleRetries decides when to repeat the test of each edit that has just failed it. wasFailing has the failingLogins from before the
// test.
func (w *Watcher) scheduleRetries(edits []*edit, wasFailing map[string]bool) {
	refusals := map[string]*refusal{} // by login
	for _, e := range edits {
		if errors.Is(e.err, source.ErrLoginRefused) {
			refusals[e.login] = &refusal{loginPause: new(loginpause.Pause), err: e.err, triedAt: time.Now(), wasFailing: wasFailing[e.login]}
		} else if e.err != nil {
			e.retry.extend(minFailurePause, maxFailurePause)
		}
	}
	for login, refused := range refusals {
		if previous := w.refusals[login]; previous != nil {
			refused.backoff = previous.backoff
			refused.loginPause = previous.loginPause
		}
		refused.loginPause.Begin()
		refused.extend(minRefusalPause, maxRefusalPause)
	}
	for _, e := range edits {
		delete(w.refusals, e.login)
	}
	maps.Copy(w.refusals, refusals)
}
