package sourcesync

// This file decides how much a sync may delete from a raft table.
//
// If the raft table is Postfix's only answer, a query that has gone wrong must not wipe it. The table setting max-removal then applies,
// which by default allows half of the entries.
//
// Otherwise Postfix asks the server, and needs the raft table only in an outage. That is so for a fallback copy, and for a source whose
// original, such as mysql:/etc/postfix/alias.cf, every relay still uses. Postfix has already followed each deletion, so the sync follows
// too, unless the operator has set max-removal. There is one exception. A table is emptied if all of these hold:
//
//   - It lists recipients or domains, and is not, for example, a list of blocked senders.
//   - It has come back without entries.
//   - It had catalog.MinEmptiedEntries or more, or all tables of its database are empty too.
//
// That is a restore that has gone wrong, and hardly ever a customer who leaves. The raft table keeps its entries, and the relays treat the
// server as failing, until the rows are back or an operator forces a sync.

import (
	"context"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
)

// A deletionVerdict is what this file decides about one table in one sync.
type deletionVerdict struct {
	isEmptied   bool
	isUnlimited bool // max-removal does not apply
}

// judgeDeletions returns the verdict on a table that has been read.
func (b *batch) judgeDeletions(ctx context.Context, t *tableSync) deletionVerdict {
	table, exists := b.state.Table(t.name())
	if !exists || b.database == nil {
		return deletionVerdict{}
	}
	if b.isForced(t) {
		return deletionVerdict{isUnlimited: true}
	}
	if table.Settings.HasRemovalLimit() && b.hasLostAllRecipients(ctx, t) {
		wasLarge := b.countBefore(t) >= catalog.MinEmptiedEntries
		if wasLarge || t.src.report().IsEmptied || b.isDatabaseEmpty() {
			return deletionVerdict{isEmptied: true}
		}
	}
	standsInForServer := t.isFallback() || b.syncer.hasOriginalEverywhere(t.name())
	return deletionVerdict{isUnlimited: standsInForServer && table.Settings.MaxRemoval == 0}
}

// isForced reports whether an operator has confirmed that the database is right about a table. Nobody should have to know the names of
// the fallback copies, so a forced sync of any table of their database covers them.
func (b *batch) isForced(t *tableSync) bool {
	if !t.isFallback() {
		return t.options.Force
	}
	return slices.ContainsFunc(b.tables, func(other *tableSync) bool { return other.options.Force })
}

// hasLostAllRecipients reports whether a table that lists recipients or domains had entries, and has come back without any.
func (b *batch) hasLostAllRecipients(ctx context.Context, t *tableSync) bool {
	if t.err != nil || !b.isEmptyNow(t) || b.countBefore(t) == 0 {
		return false
	}
	if t.isFallback() {
		return b.service.ListsRecipients(ctx, t.src.table.Source.FallbackFor())
	}
	return b.service.ListsRecipients(ctx, dict.Name{Type: dict.RaftType, Map: t.name()})
}

// countBefore returns the number of entries that a source had before the sync, or of keys that the server had found for a fallback copy.
func (b *batch) countBefore(t *tableSync) int {
	if update := t.outcome.Update; update != nil {
		return update.Found
	}
	table, exists := b.state.Table(t.name())
	if !exists || t.isFallback() {
		return 0 // A copy without an update has lost nothing.
	}
	return table.Permanent().Len()
}

// isEmptyNow reports whether the server has no entries for a table that has been read.
func (b *batch) isEmptyNow(t *tableSync) bool {
	update := t.outcome.Update
	switch {
	case !t.isFallback():
		return isEmpty(t.outcome.Reading.All())
	case update != nil:
		return update.Lost >= update.Found && len(update.Added) == 0
	default:
		return b.isStoredEmpty(t.src)
	}
}

// isStoredEmpty reports whether the raft table of a source or a fallback copy finds no key.
func (b *batch) isStoredEmpty(src *trackedSource) bool {
	name := src.table.Table
	copies := fallback.Copies{}
	if src.table.Source.IsFallback() {
		copies[name] = fallback.Copy{Table: name}
	}
	return isEmpty(copies.Resolving(b.state).Entries(name))
}

func isEmpty(entries iter.Seq2[[]byte, []byte]) bool {
	for range entries {
		return false
	}
	return true
}

// isDatabaseEmpty reports whether no table of the database has entries. A table whose sync fails is no evidence to the contrary.
func (b *batch) isDatabaseEmpty() bool {
	for _, t := range b.tables {
		if t.err == nil && !b.isEmptyNow(t) {
			return false
		}
	}
	for _, src := range b.skipped {
		if !src.hasFailed() && !b.isStoredEmpty(src) {
			return false
		}
	}
	return true
}

// needsAllTables reports whether a verdict depends on the large tables of the database, which most batches do not read.
func (b *batch) needsAllTables(ctx context.Context) bool {
	return slices.ContainsFunc(b.tables, func(t *tableSync) bool {
		return b.hasLostAllRecipients(ctx, t) && b.judgeDeletions(ctx, t).isUnlimited
	})
}

// excessRemoval returns why a sync may not remove some of the entries of a table, or "" if it may.
func (b *batch) excessRemoval(t *tableSync, removed, entries int) string {
	table, exists := b.state.Table(t.name())
	if !exists || t.deletions.isUnlimited || !table.Settings.HasRemovalLimit() {
		return ""
	}
	return table.Settings.TooMuchRemoved(removed, entries)
}

// checkLostAnswers returns an error if a fallback copy must keep its answers. For a source, the import makes that check.
func (b *batch) checkLostAnswers(t *tableSync) error {
	update := t.outcome.Update
	if update == nil {
		return nil
	}
	excess := b.excessRemoval(t, min(update.Lost, update.Found), update.Found)
	if excess == "" {
		return nil
	}
	return api.Errorf(api.BadData, "the fallback copy keeps its answers, because it would lose %s", excess).
		Because(api.ReasonRemovalLimit).
		Advise("restore the database; if it is correct, run: postraft source sync %s --force", t.name())
}

// hasOriginalEverywhere reports whether each node that defines the source of a table has Postfix ask the server first.
func (s *Syncer) hasOriginalEverywhere(table string) bool {
	if !s.hasOriginal(table) {
		return false
	}
	c := s.coordinator.Load()
	return c == nil || !slices.ContainsFunc(c.site.Load().sources[table].definers, func(d definer) bool { return !d.HasOriginal })
}

func (s *Syncer) hasOriginal(table string) bool {
	return s.config.HasOriginal != nil && s.config.HasOriginal(table)
}

// IsEmptied reports whether the reader's last sync has found a table emptied. It does not block.
func (s *Syncer) IsEmptied(table string) bool {
	c := s.coordinator.Load()
	if c == nil {
		return false
	}
	reader, _ := c.site.Load().sources[table].reader()
	return reader.IsEmptied
}

// announceEmptiedLocked calls Config.EmptiedChanged if that is due, so that the relay avoids an emptied table before its status says so.
func (c *Coordinator) announceEmptiedLocked(known *site) {
	var emptied []string
	for table, shared := range known.sources {
		if reader, _ := shared.reader(); reader.IsEmptied {
			emptied = append(emptied, table)
		}
	}
	slices.Sort(emptied)
	if !slices.Equal(emptied, c.emptied) && c.syncer.config.EmptiedChanged != nil {
		c.syncer.config.EmptiedChanged()
	}
	c.emptied = emptied
}
