package sourcesync

import (
	"postraft/dict/fallback"
	"postraft/ops/tables"
)

// A fallback copy that fails or is held stays at an earlier moment than the other tables of its database. Postfix might then accept a new
// mailbox by one table, and miss its alias in that copy. So each key that changes anywhere in the database is withdrawn from such a copy,
// which answers RETRY for it until it has caught up.

// withdrawChangedKeys sets the entries of the fallback copies that stay behind. It returns syncs for those among them that the batch has
// skipped.
func (b *batch) withdrawChangedKeys() (skipped []*tableSync) {
	withdrawn := map[string]string{}
	for _, t := range b.tables {
		if t.options.DryRun {
			return nil
		}
		for _, key := range t.changedKeys {
			withdrawn[key] = fallback.NoAnswer
		}
	}
	if len(withdrawn) == 0 {
		return nil
	}

	for _, t := range b.tables {
		if t.err != nil || t.keepReason != notKept {
			b.withdraw(t, withdrawn)
		}
	}
	if b.database != nil && b.database.lane == slowLane {
		return nil // The other copies have been synchronized while this table was being read, so they are not behind.
	}
	for _, src := range b.skipped {
		t := newTableSync(src, tables.ImportOptions{})
		b.withdraw(t, withdrawn)
		skipped = append(skipped, t)
	}
	return skipped
}

// withdraw sets the entries of a table to its present ones with some edits, if it is a fallback copy and that changes anything.
func (b *batch) withdraw(t *tableSync, edits map[string]string) {
	table, exists := b.state.Table(t.name())
	if !exists || !t.isFallback() {
		return
	}
	if wanted := withEdits(table.Permanent(), edits); wanted.Digest() != table.Permanent().Digest() {
		t.entries = wanted.All()
	}
}
