package sourcesync

// A batch is one sync of the tables of a database. When it has committed them, this file passes its findings on: to the guards of the next
// sync, which compare the database with what it has delivered before, and to "postraft status".

import (
	"errors"
	"slices"

	"postraft/dict/source"
)

// rememberForNextSync stores what the next sync of a table must know of this one.
func (b *batch) rememberForNextSync(t *tableSync) {
	if t.isFallback() {
		b.concludeFallback(t)
	}
	if t.options.DryRun {
		return
	}
	if t.err == nil || t.isLossRefused {
		t.src.setLossRefused(t.isLossRefused)
	}
	if t.err != nil {
		return
	}
	if t.lineage != nil {
		b.syncer.lineages.store(t.name(), *t.lineage)
	}
	if !t.isFallback() {
		b.recordLoss(t)
	}
}

// report publishes the outcome of a table's scheduled sync.
func (b *batch) report(t *tableSync, began syncStart) {
	isFilling := func(t *tableSync) bool { return t.outcome.Update != nil && !t.outcome.Update.IsFinished }
	// The duration of a read sets the interval. A fill is not typical, because it uses all the time that it gets.
	if t.err == nil && !slices.ContainsFunc(b.tables, isFilling) {
		t.src.recordRead(b.readResult.Busy)
	}
	b.reportLogin(t)
	t.src.recordSync(began, t.result.Import, t.err)
}

// reportLogin publishes what the batch has learned about the account of a table.
func (b *batch) reportLogin(t *tableSync) {
	var refusedLogin string
	if c := b.syncer.coordinator.Load(); c != nil && errors.Is(b.readResult.Err, source.ErrLoginRefused) {
		refusedLogin = loginHint(c.digestKey(), b.database.login)
	}
	t.src.recordAccount(refusedLogin, b.readResult.Advice)
}
