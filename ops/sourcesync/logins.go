package sourcesync

// The reader is the node that queries a database for the cluster. It repeats a refused login only once an hour, so that the account is not
// locked. This file ends that pause when Postfix on any relay gets answers with the same login; see package loginpause.

import (
	"context"
	"time"
)

// A loginReport says that Postfix has got an answer with the login that the reader of a table was refused.
type loginReport struct {
	Table string        `json:"table"`
	Age   time.Duration `json:"age"` // of the answer, because the clocks of two nodes may differ
}

// NoteWorkingLogin tells the reader of a table when Postfix has last got an answer, if that was with a login which the reader is refused.
// login is a result of source.Source.Login. The caller should repeat the call, because a report may be lost or come too early.
func (c *Coordinator) NoteWorkingLogin(ctx context.Context, table, login string, answered time.Time) {
	reader, _ := c.site.Load().sources[table].reader()
	if !c.IsLoginRefused(table) || reader.RefusedLogin != loginHint(c.digestKey(), login) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	c.ask(ctx, reader.ID, question{Login: &loginReport{Table: table, Age: time.Since(answered)}})
}

// takeLoginReport begins a sync if a report ends the pause. Like any sync on request, that repeats a refused login.
func (c *Coordinator) takeLoginReport(report loginReport) {
	src := c.syncer.trackedSources()[report.Table]
	if src == nil || !src.isInDatabase() {
		return
	}
	if c.syncer.databases.of(src).pause.Interrupt(time.Now().Add(-report.Age)) {
		c.startForwarded(syncRequest{Table: report.Table})
	}
}
