package dbsettings

// The agent pauses after a server has refused a login. Postfix's own lookups show when that login works again, and this file passes that
// on. A login is the hosts, the account and the password in Postfix's file for an SQL or LDAP table, which is called the original.

import (
	"context"
	"time"

	"postraft/dict/source"
)

// maxAnswerAge is how long an answer of the server counts as a sign that Postfix's login works.
const maxAnswerAge = time.Minute

// noteWorkingLogin ends the pauses for the login in the latest version of an original, if Postfix has just got an answer in its table.
func (w *Watcher) noteWorkingLogin(ctx context.Context, latest *edit) {
	use := w.config.UseOf(latest.duplicate.Original.String())
	if time.Since(use.LastAnswer) > maxAnswerAge {
		return
	}

	// Postfix keeps the previous login until it is reloaded. So an edited one counts only if lookups have failed since, and work again.
	if latest.state == awaitingTest {
		hasRecovered := use.LastUsed.After(latest.noticed) && use.LastAnswer.After(use.LastUsed)
		if refused := w.refusals[latest.login]; refused != nil && hasRecovered && refused.loginPause.Interrupt(use.LastAnswer) {
			refused.due = time.Now()
		}
		return
	}
	if w.config.IsFailing(latest.table) {
		w.config.NoteWorkingLogin(ctx, latest.table, loginOf(latest), use.LastAnswer)
	}
}

// loginOf returns the login in the original of an edit, or "" if that is not known. The agent's own one may differ.
func loginOf(e *edit) string {
	asCopy, err := source.Parse("fallback:" + e.duplicate.Original.String()) // Unlike a source, a copy needs only Postfix's settings.
	if err != nil || len(e.original.Text) == 0 {
		return ""
	}
	asCopy.Text = string(e.original.Text)
	return asCopy.Login()
}
