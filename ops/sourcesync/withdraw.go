package sourcesync

import (
	"postraft/dict/fallback"
	"postraft/ops/tables"
)

// A fallback copy that fails or is held stays at an earlier moment than the other tables of its database. Postfix might then accept a new
// mailbox by one table, and miss its alias in that copy. So each key that changes anywhere in the database is withdrawn from such a copy,
// which answers RETRY for it until it has caught up.

// withdrawChangedKeys sets the entries of the fallback copies that stay behind. It returns syncs for those among them that the round has
// skipped.
func (r *round) withdrawChangedKeys() (skipped []*tableSync) {
	withdrawn := map[string]string{}
	for _, t := range r.tables {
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

	for _, t := range r.tables {
		if t.err != nil || t.keepReason != notKept {
			r.withdraw(t, withdrawn)
		}
	}
	for _, src := range r.skipped {
		t := newTableSync(src, tables.ImportOptions{})
		r.withdraw(t, withdrawn)
		skipped = append(skipped, t)
	}
	return skipped
}

// withdraw sets the entries of a table to its present ones with some edits, if it is a fallback copy and that changes anything.
func (r *round) withdraw(t *tableSync, edits map[string]string) {
	table, exists := r.state.Table(t.name())
	if !exists || !t.isFallback() {
		return
	}
	if wanted := withEdits(table.Permanent(), edits); wanted.Digest() != table.Permanent().Digest() {
		t.entries = wanted.All()
	}
}
