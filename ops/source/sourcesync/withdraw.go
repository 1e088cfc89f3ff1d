package sourcesync

// A fallback copy answers for an SQL or LDAP table while its server is down. If the update of a copy fails or is refused, the copy falls
// behind the other tables of its database. For example:
//
//  1. Somebody adds the mailbox ann@example.com, and an alias with the same address.
//  2. The copy of the mailboxes is updated, but that of the aliases is not.
//  3. In an outage, Postfix would accept the mail for Ann, and miss her alias.
//
// So each key that changes anywhere in the database is withdrawn from a copy that is behind: the copy answers RETRY for that key until it
// has caught up.

import (
	"postraft/dict/fallback"
	"postraft/ops/tables"
)

// withdrawChangedKeys prepares new entries for the copies that stay behind in this batch, which is one sync of several tables. Some of
// those copies are not part of the batch, and are returned so that the caller commits them too.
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

// withdraw prepares the present entries of a fallback copy, plus some edits, for the commit. It does nothing for any other table.
func (b *batch) withdraw(t *tableSync, edits map[string]string) {
	table, exists := b.state.Table(t.name())
	if !exists || !t.isFallback() {
		return
	}
	wanted := withEdits(table.Permanent(), edits)
	if wanted.Digest() != table.Permanent().Digest() {
		t.entries = wanted.All()
	}
}
