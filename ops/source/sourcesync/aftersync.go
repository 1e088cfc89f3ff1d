package sourcesync

// When a batch has committed its tables, this file passes its findings on: to the guards of the next sync, which compare the database with
// what it has delivered before, and to "postraft status".

import (
	"errors"
	"slices"

	"postraft/ops/api"
	"postraft/ops/source"
)

// rememberForNextSync stores what the next sync of a table must know of this one.
func (b *batch) rememberForNextSync(t *tableSync) {
	if t.isFallback() {
		b.concludeFallback(t) // This must run after a failure or a dry run too, so that the next batch repeats the dropped update.
	}
	if t.options.DryRun {
		return
	}

	// An emptied table fails the sync, but the relays must hear of it. It remains emptied while the database cannot be read.
	if t.isPrepared {
		t.src.setEmptied(t.mayDelete == nothingBecauseEmptied)
	}

	// The rest describes what has been committed.
	if t.err != nil {
		return
	}
	if t.lineage != nil {
		b.syncer.lineages.store(t.name(), *t.lineage)
		t.src.setLastTrial(trialRead{}) // The lineage now includes what it has shown.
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
	isUnstorable := t.err != nil && (!t.isPrepared || api.HasKind(t.err, api.Full))
	t.src.recordFailureKind(b.deniedLogin(t), isUnstorable)
	t.src.recordSync(began, t.result.Import, t.attributedError())
}

// reportLogin publishes what the batch has learned about the account of a table.
func (b *batch) reportLogin(t *tableSync) {
	var refused loginRefusal
	if c := b.syncer.coordinator.Load(); c != nil && errors.Is(b.readResult.Err, source.ErrLoginRefused) {
		refused = loginRefusal{hint: loginHint(c.digestKey(), b.database.login), at: b.database.reader.Pool.LastRefusal()}
		b.database.pause.Begin()
	} else if b.database != nil && b.readResult.Err == nil {
		b.database.pause.Reset()
	}
	t.src.recordAccount(refused, b.readResult)
}

// deniedLogin returns the loginHint of the batch's login if that lacks a privilege for Postfix's query for a table, and otherwise "".
func (b *batch) deniedLogin(t *tableSync) string {
	c := b.syncer.coordinator.Load()
	if c == nil || !errors.Is(t.outcome.Err, source.ErrLookupDenied) {
		return ""
	}
	return loginHint(c.digestKey(), b.database.login)
}
