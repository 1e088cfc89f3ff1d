package dbsettings

// The agent pauses after a server has refused a login, so that the account is not locked. This file ends such a pause when Postfix's own
// lookups show that the login works again; see package loginpause.

import (
	"context"
	"time"

	"postraft/proxy"
)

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
