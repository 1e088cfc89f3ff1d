package sourcesync

// The reader repeats a refused login only once an hour, so that the account is not locked. This file ends that pause when Postfix on any
// relay gets answers with the same login; see package loginpause.

import (
	"context"
	"time"
)

// A loginReport tells the reader of a table that its refused login has worked for Postfix.
type loginReport struct {
	Table string        `json:"table"`
	Age   time.Duration `json:"age"` // of the answer, because the clocks of two nodes may differ
}

// NoteWorkingLogin takes a login (see source.Source.Login) with which Postfix on this host has got an answer, and the time of that answer.
// If the server refuses the same login to the reader of the table, it reports the answer to that reader. The caller should repeat the
// call, because a report may be lost or come too early.
func (c *Coordinator) NoteWorkingLogin(ctx context.Context, table, login string, answered time.Time) {
	// A login has a password, so the reader publishes only a hint of it, which is a few bits of a digest.
	reader, _ := c.site.Load().sources[table].reader()
	if !c.IsLoginRefused(table) || reader.RefusedLogin != loginHint(c.digestKey(), login) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	report := loginReport{Table: table, Age: time.Since(answered)}
	_, _ = c.ask(ctx, reader.ID, question{Login: &report}) // The reply is empty, and the next call makes up for a failure.
}

// takeLoginReport runs on the reader. If the report ends the pause, it starts a sync as if an operator had requested one, because such a
// sync tries the login even though it was refused.
func (c *Coordinator) takeLoginReport(report loginReport) {
	src := c.syncer.trackedSources()[report.Table]
	if src == nil || !src.isInDatabase() {
		return
	}
	answered := time.Now().Add(-report.Age)
	if c.syncer.databases.of(src).pause.ClaimRetry(answered) {
		c.startForwarded(syncRequest{Table: report.Table})
	}
}

// RefusedNodes returns the IDs of the nodes that cannot read a table because its server refuses a certain login (see source.Source.Login).
// It leaves out a node that has also found a host unreachable: the login may work there, so that is an outage. It does not block.
func (c *Coordinator) RefusedNodes(table, login string) []string {
	var nodes []string
	shared := c.site.Load().sources[table]
	for _, d := range shared.definers {
		// The last report of a reader that is down still holds, because another node would replace it as soon as the login works.
		isCurrent := d.IsAlive || d.ID == shared.assignment.Reader
		isRefused := d.Failure != nil && d.RefusedLogin != "" && !d.HasHostDown
		if isCurrent && isRefused && d.RefusedLogin == loginHint(c.digestKey(), login) {
			nodes = append(nodes, d.ID)
		}
	}
	return nodes
}

// LastRefusal returns when the reader of a table has last tried a login that its server refuses. The result is the zero time if there is no
// refusal. It does not block.
func (c *Coordinator) LastRefusal(table string) time.Time {
	reader, _ := c.site.Load().sources[table].reader()
	return reader.RefusedAt
}
