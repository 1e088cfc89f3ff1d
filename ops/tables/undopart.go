package tables

import (
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/threeway"
)

// This file reads from the history what a log entry has done to a table, so that UndoChange can take it back.

// A partKind says what a log entry has done to a table. The history has either one record for each changed key, or one record that holds
// the previous version of the table.
//
//	kind              records       tablePart.before   tablePart.after
//	editedEntries     one per key   nil                nil
//	replacedEntries   one           set                set
//	replacedRules     one           set                set
//	convertedTable    one           set                set
//	createdTable      one           nil                set
//	droppedTable      one           set                nil
//	limitedTable      one           set                nil
//	evictedResult     one           set or nil         nil
type partKind int

const (
	editedEntries   partKind = iota // some keys were written or deleted
	replacedEntries                 // a hash table was replaced
	replacedRules                   // a pattern table was replaced
	convertedTable                  // the table got another type or key folding
	createdTable
	droppedTable
	limitedTable  // the table got a max-entries or expire-after that evicts entries
	evictedResult // the table was replaced, and the history no longer shows by what; this cannot be undone
)

// A tablePart is what one log entry has done to one table. It is immutable.
type tablePart struct {
	name    string
	kind    partKind
	records []fsm.Record // at least one

	before  *fsm.Table // just before the log entry; see partKind
	after   *fsm.Table // just after the log entry; see partKind
	current *fsm.Table // nil if the table does not exist now

	completeAfter uint64 // the index after which the history of the table has no gaps

	// later has the changes of the table since the log entry, if that is a restore. Without it, an undo compares only values.
	later *threeway.LaterChanges

	// isReimported is true if before and after have the permanent values of a later import from a source or a watched file.
	isReimported bool
}

// isCacheChange reports whether the log entry at index has records that findPart leaves out.
func isCacheChange(history *fsm.History, state *fsm.State, index uint64) bool {
	for _, name := range history.Names() {
		records, _ := history.Records(state, name)
		if slices.ContainsFunc(records, func(r fsm.Record) bool { return r.Index == index && r.ByCache() }) {
			return true
		}
	}
	return false
}

// findPart returns what the log entry at index has done to a table. ok is false if it has not changed the table. Postfix's own writes to
// a cache do not count.
func findPart(history *fsm.History, state *fsm.State, name string, index uint64) (part tablePart, ok bool) {
	records, completeAfter := history.Records(state, name)
	part = tablePart{name: name, kind: editedEntries, completeAfter: completeAfter}
	for _, record := range records {
		if record.Index == index && !record.ByCache() {
			part.records = append(part.records, record)
		}
	}
	if len(part.records) == 0 {
		return tablePart{}, false
	}
	part.current, _ = state.Table(name)
	if !part.records[0].Whole {
		return part, true
	}

	part.before = part.records[0].Before
	if part.records[0].Way == fsm.WayLimit {
		part.kind = limitedTable
		return part, true
	}
	after, isKnown := history.At(state, name, index)
	if !isKnown {
		part.kind = evictedResult
		return part, true
	}
	part.after = after
	part.kind = kindOfReplacement(part.before, after)
	if part.kind == createdTable && part.promisesOneUndo() && !part.isModifiedSince() && part.hasLaterTemporary() {
		// Dropping the table would lift the bans of others, so the undo only takes the entries out of it.
		part = part.withVersions(emptyLike(after), after)
	}
	return part, true
}

// emptyLike returns a table without entries that has the type and the settings of another.
func emptyLike(table *fsm.Table) *fsm.Table {
	return fsm.DraftTable(&packed.Table{}, table.Type, table.Settings)
}

// kindOfReplacement compares two versions of a table. Nil stands for no table.
func kindOfReplacement(before, after *fsm.Table) partKind {
	switch {
	case before == nil:
		return createdTable
	case after == nil:
		return droppedTable
	case before.Type != after.Type:
		return convertedTable
	case dict.IsPattern(before.Type):
		return replacedRules // Rules have no keys to fold.
	case before.Settings.NoUTF8 != after.Settings.NoUTF8:
		return convertedTable
	default:
		return replacedEntries
	}
}

// withVersions returns the part as if the log entry had turned one version of its table into another.
func (part tablePart) withVersions(before, after *fsm.Table) tablePart {
	part.before = before
	part.after = after
	part.kind = kindOfReplacement(before, after)
	return part
}

func (part tablePart) index() uint64 {
	return part.records[0].Index
}

// hasCreatedTable reports whether the log entry has created the table, even if its undo compares it with an empty one.
func (part tablePart) hasCreatedTable() bool {
	return part.records[0].Whole && part.records[0].Before == nil
}

// isNewest reports whether the table exists, and nothing has changed it since the log entry.
func (part tablePart) isNewest() bool {
	return part.current != nil && part.current.Version == part.index()
}

// undoKey returns what the undo does to a key that the log entry has changed.
func (part tablePart) undoKey(change fsm.Change, current dict.Item, now time.Time) threeway.Outcome {
	if part.later != nil {
		versions := threeway.KeyVersions{BeforeRestore: change.OldItem(), AfterRestore: change.NewItem(), Current: current}
		return part.later.Undo(change.Key, versions, now)
	}
	items := undoItems(change, current, now)
	outcome := threeway.Outcome{Item: items.Merged()}
	if items.Conflicts() {
		outcome.Overlap = threeway.Kept
	}
	return outcome
}

// isStructural reports whether the part can be undone only as a whole, and not key by key.
func (part tablePart) isStructural() bool {
	return part.kind != editedEntries && part.kind != replacedEntries
}

// isEmpty reports whether the log entry only wrote what the table already had.
func (part tablePart) isEmpty() bool {
	switch part.kind {
	case editedEntries, replacedEntries, replacedRules:
		return !changeset.HasAny(part.changes())
	default:
		return false
	}
}

// promisesOneUndo reports whether the log entry was an apply, the restore of a snapshot or an undo. Their tables depend on each other, so
// they promise that one undo reverts them, even if they are large or have created a table.
func (part tablePart) promisesOneUndo() bool {
	return slices.Contains([]fsm.Way{fsm.WayApply, fsm.WaySnapshot, fsm.WayUndo}, part.records[0].Way)
}

// isFromSnapshot reports whether the log entry was the restore of a snapshot file.
func (part tablePart) isFromSnapshot() bool {
	return part.records[0].Way == fsm.WaySnapshot
}

// isMergeable reports whether UndoChange.KeepModified merges the part with any later change; see undomerge.go. That is for a restore, and
// for an undo, which may be that of a restore. A table that "table restore" has created is left out, because only a drop reverts that.
func (part tablePart) isMergeable() bool {
	switch part.records[0].Way {
	case fsm.WaySnapshot, fsm.WayUndo:
		return true
	case fsm.WayRestore:
		return part.kind != createdTable
	default:
		return false
	}
}

// isModifiedSince reports whether undoing a structural part would lose a later change of its table.
func (part tablePart) isModifiedSince() bool {
	switch {
	case part.after == nil:
		return part.current != nil
	case part.current == nil || part.current.Type != part.after.Type:
		return true
	case part.kind == createdTable:
		// The undo drops the table, so notes count too.
		return changeset.HasAny(changeset.Filter(fsm.DiffItems(part.after, part.current), func(change fsm.Change) bool {
			return !change.OldItem().WithoutTemporary().Equal(change.NewItem().WithoutTemporary())
		}))
	case part.hasNetworks():
		return false // UndoChange.revertedTable compares them one by one.
	default:
		return part.current.Digest() != part.after.Digest()
	}
}

// hasLaterTemporary reports whether the table has a temporary value that was written after the log entry.
func (part tablePart) hasLaterTemporary() bool {
	return changeset.HasAny(changeset.Filter(fsm.DiffMetadata(part.after, part.current), func(change fsm.Change) bool {
		return change.NewItem().IsTemporary()
	}))
}

// hasNetworks reports whether the log entry has replaced the rules of a cidr table.
func (part tablePart) hasNetworks() bool {
	return part.kind == replacedRules && part.before.Type == dict.TypeCIDR
}

// changes yields the keys that the log entry has modified. A key is valid only until the next iteration.
func (part tablePart) changes() iter.Seq[fsm.Change] {
	if part.kind != editedEntries {
		return fsm.DiffItems(part.before, part.after)
	}
	return func(yield func(fsm.Change) bool) {
		for _, record := range part.records {
			if record.IsEmpty() {
				continue
			}
			if !yield(record.Change) {
				return
			}
		}
	}
}

// previewChanges is like changes, but compares rules as diff(1) does, so that one inserted rule is one change.
func (part tablePart) previewChanges() iter.Seq[fsm.Change] {
	if part.kind == editedEntries {
		return part.changes()
	}
	return changeset.Between(part.before, part.after)
}
