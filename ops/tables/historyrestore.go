package tables

// This file lets the history show what a restore has really changed, for Filter.ExpandRestores.
//
// A restore replaces whole tables, even tables that it leaves as they were, and the history has one record for each. So restoring one alias
// from a snapshot of eight tables gives eight records, none of which names the alias.
//
// Each record holds the previous version of its table. To "expand" the record is to compare the previous version with the result of the
// restore, and to show this in its place:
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
	"postraft/ops/tables/changeset"
)

// maxExpandedEntries is how many entries of one table a restore may change before they are only counted.
const maxExpandedEntries = 20

// isRestoreOfTable reports whether a record says that a snapshot restore, a table restore or an undo has replaced an existing table.
func isRestoreOfTable(record fsm.TableRecord) bool {
	coversWholeTable := record.Whole
	existedBeforeAndAfter := record.Before != nil && !record.Dropped
	isRestoreOrUndo := record.Way == fsm.WaySnapshot || record.Way == fsm.WayRestore || record.Way == fsm.WayUndo
	return coversWholeTable && existedBeforeAndAfter && isRestoreOrUndo
}

// RestoresEqualTable reports whether a record says that a restore has replaced a table, although no entry has changed.
func (n Node) RestoresEqualTable(record fsm.TableRecord) bool {
	return record.Key == nil && isRestoreOfTable(record) && len(n.expandRestore(n.FSM().State(), record)) == 0
}

// expandRestore returns the records to show in place of the record of a restore. The caller has checked isRestoreOfTable.
func (n Node) expandRestore(state *fsm.State, record fsm.TableRecord) []fsm.TableRecord {
	after, isKnown := n.FSM().History().At(state, record.Table, record.Index)
	if !isKnown || !hasSameKindOfKeys(record.Before, after) {
		// The versions cannot be compared: the history lacks the result, or the restore has changed the type or the key folding.
		return []fsm.TableRecord{record}
	}

	// A caller whose token is limited to some domains must not see the keys of other domains, nor even their number.
	isInCallersDomains := n.Owner(record.Table)
	isVisible := func(change fsm.Change) bool { return isInCallersDomains(change.Key) }
	changes := changeset.Filter(changeset.Between(record.Before, after), isVisible)

	summary := withCounts(record, changes)
	total := summary.Added + summary.Changed + summary.Removed
	if total == 0 {
		return nil
	}
	// Rules, as in a regexp table, are only counted, because the key of a rule is just its line number.
	changesRules := dict.IsPattern(after.Type) && record.Before.Digest() != after.Digest()
	if changesRules || total > maxExpandedEntries {
		return []fsm.TableRecord{summary}
	}
	return recordsByEntry(record, changes)
}

// recordsByEntry returns one record for each change, with the index, time and origin of the restore. The last key comes first, because the
// history is listed newest first.
func recordsByEntry(restore fsm.TableRecord, changes iter.Seq[fsm.Change]) []fsm.TableRecord {
	var records []fsm.TableRecord
	for change := range changes {
		change.Key = bytes.Clone(change.Key) // A key is valid only until the next iteration.
		record := &fsm.Record{Index: restore.Index, Time: restore.Time, Origin: restore.Origin, Change: change}
		records = append(records, record.In(restore.Table))
	}
	slices.Reverse(records)
	return records
}

// withCounts returns a copy of the record that counts the changes in its fields Added, Changed and Removed.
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
