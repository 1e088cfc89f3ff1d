package service

// This file tells a user interface whether to offer the undo of a change. It reads only this node's tables, so it needs no leader. The
// undo itself is authorized again when it is submitted.
//
// An undo is atomic, so the caller must be allowed to revert every entry of the change. For example, one batch changes
// ann@example.com, bob@example.com and eve@example.net. A token for example.com sees two of the entries, and may not undo the batch.

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"postraft/fsm"
	"postraft/ops/tables"
)

// MayUndo reports whether the caller has the rights to undo a change. records has what the caller has read of the change from the
// history, and must not be empty.
func (s *Session) MayUndo(ctx context.Context, records []fsm.TableRecord) bool {
	first := records[0]
	isOneKey := len(records) == 1 && !tables.IsAboutTable(first)
	if isOneKey { // The undo reverts only this key, even if the change had others.
		return s.mayRevert(ctx, first.Table, changesIn(records))
	}
	if s.rights.IsRestricted() {
		// A token for some tables or domains may have read only a part of the change, so the rest is checked too.
		return s.mayWriteTables(records) && s.mayRevertAll(ctx, first.Index)
	}
	return s.mayWriteTables(records)
}

// mayWriteTables reports whether the caller may write to each table of some records. It does not check domains.
func (s *Session) mayWriteTables(records []fsm.TableRecord) bool {
	for table, recordsOfTable := range groupByTable(records) {
		replacesTable := slices.ContainsFunc(recordsOfTable, tables.IsAboutTable) // as an import does
		if replacesTable && s.CheckWritable(table) != nil {
			return false
		}
		if !s.mayWriteValues(table, changesIn(recordsOfTable)) {
			return false
		}
	}
	return true
}

// mayRevertAll reports whether the caller may revert every key of the change with the given Raft index, in all tables.
func (s *Session) mayRevertAll(ctx context.Context, index uint64) bool {
	everyKey := func([]byte) bool { return true }
	for table, records := range groupByTable(s.recordsAt(index)) {
		var entryChanges []fsm.Change
		for _, record := range records {
			if !record.Whole {
				entryChanges = append(entryChanges, record.Change)
				continue
			}
			// The record of an import has the table before and after it, instead of single keys.
			keyChanges := s.node.ExpandTableRecord(record, everyKey, fsm.DiffItems)
			if !s.mayRevert(ctx, table, keyChanges) {
				return false
			}
		}
		if len(entryChanges) > 0 && !s.mayRevert(ctx, table, slices.Values(entryChanges)) {
			return false
		}
	}
	return true
}

// mayRevert reports whether the caller may revert some changes of entries in one table.
func (s *Session) mayRevert(ctx context.Context, table string, changes iter.Seq[fsm.Change]) bool {
	return s.mayWriteValues(table, changes) && s.isRevertWithinDomains(ctx, table, changes)
}

// mayWriteValues reports whether the caller may write the values that some changes have touched. If a table is synchronized from a
// database or a file, its permanent values are read-only, but its temporary values, such as bans, are not.
func (s *Session) mayWriteValues(table string, changes iter.Seq[fsm.Change]) bool {
	if s.CheckWritable(table) == nil {
		return true
	}
	if s.CheckTemporaryWritable(table) != nil {
		return false
	}
	for change := range changes {
		if !bytes.Equal(change.OldItem().Permanent.Value, change.NewItem().Permanent.Value) {
			return false
		}
	}
	return true
}

// isRevertWithinDomains reports whether reverting some changes would affect only the domains to which the caller's token is limited.
func (s *Session) isRevertWithinDomains(ctx context.Context, table string, changes iter.Seq[fsm.Change]) bool {
	if !s.rights.HasDomains() {
		return true
	}
	current, exists := s.node.FSM().State().Table(table)
	if !exists {
		return false
	}
	rules := s.TenantRules(s.service.config.Relays.Usage(ctx), table, current)
	for change := range fsm.ByLayer(changes) { // A key's permanent and temporary values are checked separately.
		if !s.rights.CanSeeKey(table, change.Key) {
			return false
		}
		// The undo replaces the new value with the old one.
		if err := rules.Check(change.Key, change.New, change.Old); err != nil {
			return false
		}
	}
	return true
}

// recordsAt returns all records with a Raft index, whether or not the caller may read them. It omits the writes to Postfix's
// caches, which an undo does not revert.
func (s *Session) recordsAt(index uint64) []fsm.TableRecord {
	state := s.node.FSM().State()
	history := s.node.FSM().History()
	var found []fsm.TableRecord
	for _, table := range history.Names() {
		records, _ := history.Records(state, table) // sorted by index
		for i := range slices.Backward(records) {
			record := &records[i]
			if record.Index < index {
				break
			}
			if record.Index == index && !record.ByCache() {
				found = append(found, record.In(table))
			}
		}
	}
	return found
}

func groupByTable(records []fsm.TableRecord) map[string][]fsm.TableRecord {
	byTable := map[string][]fsm.TableRecord{}
	for _, record := range records {
		byTable[record.Table] = append(byTable[record.Table], record)
	}
	return byTable
}

func changesIn(records []fsm.TableRecord) iter.Seq[fsm.Change] {
	var changes []fsm.Change
	for _, record := range records {
		changes = append(changes, record.Change)
	}
	return slices.Values(changes)
}
