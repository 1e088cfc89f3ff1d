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
	"context"
	"errors"
	"maps"
	"time"

	"postraft/ops/source"
	"postraft/ops/source/internal/loginpause"
	"postraft/proxy"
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

// maxAnswerAge is how long an answer of the server counts as a sign that Postfix's login works.
const maxAnswerAge = time.Minute

// noteWorkingLogin ends the pause for the login in the latest edit of an original, if Postfix has just got an answer in its table. The
// pause is that of the edit's test while it has not passed, and otherwise that of the node which reads the table for the cluster.
func (w *Watcher) noteWorkingLogin(ctx context.Context, latest *edit) {
	use := w.config.UseOf(latest.duplicate.Original.String())
	if time.Since(use.LastAnswer) > maxAnswerAge {
		return
	}
	if latest.state == awaitingTest {
		w.retestIfRecovered(latest, use)
		return
	}
	if w.config.IsFailing(latest.table) {
		w.config.NoteWorkingLogin(ctx, latest.table, latest.postfixLogin.id, use.LastAnswer)
	}
}

// retestIfRecovered makes the test of an edit with a refused login due now, if Postfix's lookups have failed since the agent noticed that
// edit, and work again. An answer alone says nothing about the new login, because Postfix keeps the previous one until it is reloaded.
func (w *Watcher) retestIfRecovered(e *edit, use proxy.CopyUse) {
	lastFailure := use.LastUsed // A lookup uses the fallback copy only when the server fails.
	hasRecovered := lastFailure.After(e.noticed) && use.LastAnswer.After(lastFailure)
	refused := w.refusals[e.login]
	if refused == nil || !hasRecovered {
		return
	}
	if refused.loginPause.ClaimRetry(use.LastAnswer) {
		refused.due = time.Now()
	}
}
