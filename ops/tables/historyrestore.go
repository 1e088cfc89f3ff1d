package tables

// This file finds out what a restore has changed, for Filter.ExpandRestores.
//
// A restore replaces whole tables, even those that it leaves as they were. For each of them, the history has one record with the previous
// version. Comparing that version with the result of the restore turns the record into one of these:
//
//	no entry differs          nothing
//	a few entries differ      one record for each, as for a put or a delete
//	many entries, or rules    the same record, with the numbers of added, changed and removed entries

import (
	"bytes"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables/internal/changeset"
)

// maxExpandedEntries is how many entries of one table a restore may change before they are only counted.
const maxExpandedEntries = 20

// isRestoreOfTable reports whether a restore or an undo has replaced a table that existed.
func isRestoreOfTable(record fsm.TableRecord) bool {
	replacesTable := record.Whole && record.Before != nil && !record.Dropped
	return replacesTable && slices.Contains([]fsm.Way{fsm.WaySnapshot, fsm.WayRestore, fsm.WayUndo}, record.Way)
}

// expandRestore returns the records that take the place of one for which isRestoreOfTable holds, with the last key first. The record stays
// as it is if the history lacks the result of the restore, or if the restore has changed the type or the key folding of the table.
func (n Node) expandRestore(state *fsm.State, record fsm.TableRecord) []fsm.TableRecord {
	after, isKnown := n.FSM().History().At(state, record.Table, record.Index)
	if !isKnown || !hasSameKindOfKeys(record.Before, after) {
		return []fsm.TableRecord{record}
	}
	owns := n.Owner(record.Table)
	changes := changeset.Filter(changeset.Between(record.Before, after), func(change fsm.Change) bool { return owns(change.Key) })

	// The key of a rule is only its line number.
	changesRules := dict.IsPattern(after.Type) && record.Before.Digest() != after.Digest()
	counted := withCounts(record, changes)
	total := counted.Added + counted.Changed + counted.Removed
	if total > maxExpandedEntries || changesRules && total > 0 {
		return []fsm.TableRecord{counted}
	}

	var entries []fsm.TableRecord
	for change := range changes {
		change.Key = bytes.Clone(change.Key)
		entry := &fsm.Record{Index: record.Index, Time: record.Time, Origin: record.Origin, Change: change}
		entries = append(entries, entry.In(record.Table))
	}
	slices.Reverse(entries)
	return entries
}

// withCounts returns a record with the numbers of the added, changed and removed entries among some changes.
func withCounts(record fsm.TableRecord, changes iter.Seq[fsm.Change]) fsm.TableRecord {
	for change := range changes {
		switch {
		case change.Old == nil:
			record.Added++
		case change.New == nil:
			record.Removed++
		default:
			record.Changed++
		}
	}
	return record
}
