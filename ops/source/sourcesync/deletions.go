package sourcesync

// This file decides how much a sync may delete from a raft table.
//
// If the raft table is Postfix's only answer, a query that has gone wrong must not wipe it. The table setting max-removal then applies,
// which by default allows half of the entries.
//
// But usually Postfix asks the server, and needs the raft table only as a stand-in during an outage. It has then already followed each
// deletion, so the sync follows too, unless the operator has set max-removal. There is one exception. A table is emptied if it was large and
// has lost all its recipients or domains, or if its whole database has. That is a restore that has gone wrong, and hardly ever a customer
// who leaves. The raft table keeps its entries, and the relays treat the server as failing (standins.go).
//
// A transport table is emptied only together with its database, because clearing all routes is the normal end of a server move.

import (
	"context"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
)

// A deletionCase has the facts about one table in one sync.
type deletionCase struct {
	settings   dict.Settings
	isForced   bool // an operator has confirmed that the database is right
	isStandIn  bool // Postfix needs the raft table only in an outage
	wasEmptied bool // the previous sync has found it emptied

	hasLostAll      bool // it had entries, and has come back without any
	wasLarge        bool // those were many recipients or domains
	isDatabaseWiped bool // no table of the database has entries, although one had recipients or domains
}

// A deletionVerdict says what a sync may delete.
type deletionVerdict int

const (
	upToLimit       deletionVerdict = iota // what max-removal allows; a sync that exceeds it is refused whole
	upToLimitOrNone                        // the same, but a sync that exceeds it still makes its other changes (helddeletions.go)
	anything
	nothingBecauseEmptied
)

func (c deletionCase) verdict() deletionVerdict {
	looksLikeAccident := c.wasLarge || c.wasEmptied || c.isDatabaseWiped
	switch {
	case c.isForced:
		return anything
	case c.hasLostAll && looksLikeAccident && c.settings.HasRemovalLimit():
		return nothingBecauseEmptied
	case c.isStandIn && c.settings.MaxRemoval == 0:
		return anything
	case c.isStandIn:
		return upToLimitOrNone
	default:
		return upToLimit
	}
}

// deletionCaseOf collects the facts about a table that a batch has read. A command and a new table have none.
func (b *batch) deletionCaseOf(ctx context.Context, t *tableSync) deletionCase {
	table, exists := b.state.Table(t.name())
	if !exists || b.database == nil {
		return deletionCase{}
	}
	facts := deletionCase{
		settings:   table.Settings,
		isForced:   b.isForced(t),
		isStandIn:  t.isFallback() || b.syncer.hasOriginalEverywhere(t.name()),
		wasEmptied: t.src.report().IsEmptied,
	}
	if size := b.sizeOf(t); size.hasLostAll() {
		facts.hasLostAll = true
		facts.wasLarge = size.wasLarge() && b.service.ValidatesRecipients(ctx, t.nameInPostfix())
		facts.isDatabaseWiped = b.isDatabaseEmpty() && b.hasLostRecipients(ctx)
	}
	return facts
}

// isForced reports whether a table is part of a forced sync. Nobody should have to know the names of the fallback copies, so a forced sync
// of any table of their database covers them.
func (b *batch) isForced(t *tableSync) bool {
	if !t.isFallback() {
		return t.options.Force
	}
	return slices.ContainsFunc(b.tables, func(other *tableSync) bool { return other.options.Force })
}

// nameInPostfix returns the name by which main.cf knows a table.
func (t *tableSync) nameInPostfix() dict.Name {
	if t.isFallback() {
		return t.src.table.Source.FallbackFor()
	}
	return dict.Name{Type: dict.RaftType, Map: t.name()}
}

// A tableSize counts the keys that the server finds.
type tableSize struct {
	before  int  // at the previous sync; it may be left at zero if nothing has changed since
	isEmpty bool // now

	rowsLeft int // in the largest SQL table that the query of a fallback copy joins with another one
}

func (s tableSize) hasLostAll() bool {
	return s.before > 0 && s.isEmpty
}

// wasLarge reports whether many rows may be gone. A join can lose many keys with a single row, such as that of the only alias domain.
func (s tableSize) wasLarge() bool {
	return s.before >= catalog.MinEmptiedEntries && s.rowsLeft < catalog.MinEmptiedEntries
}

func (b *batch) sizeOf(t *tableSync) tableSize {
	if !t.isFallback() {
		size := tableSize{isEmpty: !hasAny(t.outcome.Reading.All())}
		if table, exists := b.state.Table(t.name()); exists {
			size.before = table.Permanent().Len()
		}
		return size
	}
	if update := t.outcome.Update; update != nil {
		return tableSize{before: update.Found, isEmpty: update.Lost >= update.Found && len(update.Added) == 0, rowsLeft: update.JoinedRows}
	}
	return tableSize{isEmpty: !b.storesAnyKey(t.src)} // The fallback copy is up to date.
}

// storesAnyKey reports whether the raft table of a source or a fallback copy finds some key.
func (b *batch) storesAnyKey(src *trackedSource) bool {
	name := src.table.Table
	copies := fallback.Copies{}
	if src.table.Source.IsFallback() {
		copies[name] = fallback.Copy{RaftTable: name} // Resolving then leaves out the entries that are no answers.
	}
	return hasAny(copies.Resolving(b.state).Entries(name))
}

func hasAny(entries iter.Seq2[[]byte, []byte]) bool {
	for range entries {
		return true
	}
	return false
}

// isDatabaseEmpty reports whether no table of the database has entries. A table whose sync fails is no evidence to the contrary.
func (b *batch) isDatabaseEmpty() bool {
	hasReadEntries := func(t *tableSync) bool { return t.err == nil && !b.sizeOf(t).isEmpty }
	hasStoredEntries := func(src *trackedSource) bool { return !src.hasFailed() && b.storesAnyKey(src) }
	return !slices.ContainsFunc(b.tables, hasReadEntries) && !slices.ContainsFunc(b.skipped, hasStoredEntries)
}

// hasLostRecipients reports whether some table of the database has lost all its recipients or domains, in this sync or an earlier one.
func (b *batch) hasLostRecipients(ctx context.Context) bool {
	losesThemNow := func(t *tableSync) bool {
		return b.sizeOf(t).hasLostAll() && b.service.ValidatesRecipients(ctx, t.nameInPostfix())
	}
	wasEmptied := func(src *trackedSource) bool { return src.report().IsEmptied }
	return slices.ContainsFunc(b.readTables(), losesThemNow) || slices.ContainsFunc(b.skipped, wasEmptied)
}

// mayOverlookEmptyDatabase reports whether a table would lose all its entries only because other tables seem to have entries. Most
// batches do not read the large tables of a database, so that may be outdated.
func (b *batch) mayOverlookEmptyDatabase(ctx context.Context) bool {
	return slices.ContainsFunc(b.readTables(), func(t *tableSync) bool {
		facts := b.deletionCaseOf(ctx, t)
		return facts.hasLostAll && facts.verdict() == anything
	})
}

// excessRemoval returns why a sync may not remove some of the entries of a table, or "" if it may. No limit allows the removal of all, so
// this also refuses the sync of an emptied table.
func (b *batch) excessRemoval(t *tableSync, removed, entries int) string {
	table, exists := b.state.Table(t.name())
	if !exists || t.mayDelete == anything || !table.Settings.HasRemovalLimit() {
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
	return api.ReasonRemovalLimit.Errorf("the fallback copy keeps its answers, because it would lose %s", excess).
		Advise("restore the database; if it is correct, run: postraft source sync %s --force", t.name())
}
