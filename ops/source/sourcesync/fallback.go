package sourcesync

// Each batch reads an update for a fallback copy: the entries to add, change and delete. This file decides whether that update is
// committed, because a copy that has lost answers would reject valid mail in the next outage. The copy keeps its present answers in three
// cases:
//
//  1. The update deletes all answers, or more than the operator allows. The sync fails (deletions.go).
//  2. The update comes from another database host than before, and deletes answers that this host has never had. The host may be a replica
//     that lags, so the update is dropped (origin.go).
//  3. The query has changed. Filling a copy takes several batches, after which it is called finished. Until then, the updates are collected
//     in the reader's memory (copyProgress). That table is the replacement, and it is committed once it is finished.
//
// Invariant: a copy that keeps its answers gives none for a key that has since changed in the database. This file lists such keys in
// tableSync.changedKeys, and withdraw.go makes the copy answer RETRY for them.
//
// A batch calls prepareFallback before its commit, and concludeFallback after it.

import (
	"maps"
	"slices"
	"time"

	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/source"
)

// A keepReason says why a copy keeps its answers although its sync has succeeded.
type keepReason int

const (
	notKept            keepReason = iota
	keptForLag                    // case 2
	keptForReplacement            // case 3
)

// keysChangedInDatabase returns the keys whose answers the database has added or changed. update is nil if the copy is up to date.
func keysChangedInDatabase(update *source.FallbackUpdate) []string {
	if update == nil || !update.ContinuesFinishedCopy {
		return nil // While a copy is being filled, an added key is new only to the copy.
	}
	return slices.Concat(update.Added, update.Changed)
}

// prepareFallback sets either the entries to commit, or the reason to keep the present answers, or neither if nothing has changed. It
// returns an error in case 1.
func (b *batch) prepareFallback(t *tableSync) error {
	update := t.outcome.Update
	t.changedKeys = keysChangedInDatabase(update)
	if err := b.checkLostAnswers(t); err != nil {
		return err
	}

	table, _ := b.state.Table(t.name()) // It is nil before the first commit.
	if table != nil {
		t.result.Import = resultWithoutChange(t.name(), table, t.options) // A commit overwrites this.
	}
	t.lineage = new(b.lineageAfterUpdate(t, table))
	if t.options.DryRun {
		if update != nil {
			t.entries = b.updatedEntries(t).All()
		}
		return nil
	}

	deletesUndeliveredAnswers := t.lineage.Held > 0
	if deletesUndeliveredAnswers {
		t.keepReason = keptForLag
		return nil
	}
	if update == nil {
		return nil
	}

	updated := b.updatedEntries(t)
	t.copyProgress.recordUpdate(updated)
	if table != nil && isUnfinishedReplacement(t) {
		t.keepReason = keptForReplacement
		t.copyProgress.setReplacement(updated)
		return nil
	}
	hasChanged := table == nil || updated.Digest() != table.Permanent().Digest()
	if hasChanged || t.options.NewVersion {
		t.entries = updated.All()
	}
	return nil
}

// lineageAfterUpdate returns the lineage of a copy, which says which database hosts have delivered its answers, as the update leaves it.
func (b *batch) lineageAfterUpdate(t *tableSync, table *fsm.Table) lineage {
	check := b.checkOrigin(t, table)
	if !check.mayLag {
		return check.restarted // There has been no failover.
	}
	var added, removed []string
	if update := t.outcome.Update; update != nil && !update.StartsAfresh {
		added = update.Added
		removed = update.Removed
	}
	return check.before.afterUpdate(b.origin(t), added, removed)
}

// isUnfinishedReplacement reports whether the update of a copy belongs to a replacement that must wait for more batches.
func isUnfinishedReplacement(t *tableSync) bool {
	update := t.outcome.Update
	if update.HasSecretValues {
		return false // The values have turned out to be passwords. The committed copy may contain them, so it is replaced at once.
	}
	isReplacement := update.ReplacesFinishedCopy || t.copyProgress.currentReplacement() != nil
	return isReplacement && !update.IsFinished
}

// entriesBeforeUpdate returns the entries that the update of a copy builds on: its replacement if it has one, or else the committed table.
// It returns nil if there is neither.
func (b *batch) entriesBeforeUpdate(t *tableSync) *packed.Table {
	if replacement := t.copyProgress.currentReplacement(); replacement != nil {
		return replacement
	}
	if table, exists := b.state.Table(t.name()); exists {
		return table.Permanent()
	}
	return nil
}

func (b *batch) updatedEntries(t *tableSync) *packed.Table {
	update := t.outcome.Update
	if update.StartsAfresh {
		return withEdits(&packed.Table{}, update.Edits)
	}
	return withEdits(b.entriesBeforeUpdate(t), update.Edits)
}

// withEdits returns a table with some entries changed. An empty value deletes its entry.
func withEdits(table *packed.Table, edits map[string]string) *packed.Table {
	editor := table.Edit()
	for _, key := range slices.Sorted(maps.Keys(edits)) {
		if value := edits[key]; value == "" {
			editor.Delete([]byte(key))
		} else {
			editor.Put([]byte(key), []byte(value))
		}
	}
	return editor.Table()
}

// concludeFallback stores what the next batch must know about a copy.
func (b *batch) concludeFallback(t *tableSync) {
	isUpdateDropped := t.err != nil || t.options.DryRun || t.keepReason == keptForLag
	if isUpdateDropped {
		t.copyProgress.discardUpdate(t.reported) // The next batch repeats the update.
		return
	}
	if t.keepReason == notKept {
		t.copyProgress.setReplacement(nil) // Any replacement has been committed.
	}
	shareOfTime := b.readResult.Busy / time.Duration(len(b.tables))
	t.copyProgress.recordBatch(t.outcome.OldestAnswer, shareOfTime)
}
