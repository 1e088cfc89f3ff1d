package service

// This file tells a user interface whether to offer the undo of a change. It reads only this node's tables, so it needs no leader. The
// undo itself is authorized again when it is submitted. There are three cases:
//
//   - The caller sees one key of the change. The undo then names that key, and reverts no other.
//   - The caller sees more, and has a token for all tables and domains. It has read the whole change, so only the tables are checked.
//   - The caller sees more, but has a token for some tables or domains. The undo reverts the whole change, so the hidden part is checked too.
//
// For example, one batch changes ann@example.com, bob@example.com and eve@example.net. A token for example.com sees two of the entries,
// and may not undo the batch.

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"postraft/fsm"
	"postraft/ops/tables"
)

// MayUndo reports whether the caller has the rights to undo a change. visible has the history records of the change that the caller can
// read, and must not be empty.
func (s *Session) MayUndo(ctx context.Context, visible []fsm.TableRecord) bool {
	first := visible[0]
	isOneKey := len(visible) == 1 && !tables.IsAboutTable(first)
	switch {
	case isOneKey:
		return s.mayRevertKeys(ctx, first.Table, changesIn(visible))
	case !s.rights.IsRestricted():
		return s.areTablesWritable(visible)
	default:
		return s.areTablesWritable(visible) && s.mayRevertWholeChange(ctx, first.Index)
	}
}

// areTablesWritable reports whether the caller may write to each table of some records. It does not check domains.
func (s *Session) areTablesWritable(records []fsm.TableRecord) bool {
	for table, recordsOfTable := range groupByTable(records) {
		replacesTable := slices.ContainsFunc(recordsOfTable, tables.IsAboutTable) // as an import does
		if replacesTable && s.CheckWritable(table) != nil {
			return false
		}
		if !s.areValuesWritable(table, changesIn(recordsOfTable)) {
			return false
		}
	}
	return true
}

// mayRevertWholeChange reports whether the caller may revert every key of the change with the given Raft index, in all tables.
func (s *Session) mayRevertWholeChange(ctx context.Context, index uint64) bool {
	everyKey := func([]byte) bool { return true }
	for table, records := range groupByTable(s.recordsAt(index)) {
		var entryChanges []fsm.Change
		for _, record := range records {
			isSingleKey := !record.Whole
			if isSingleKey {
				entryChanges = append(entryChanges, record.Change)
				continue
			}
			// The record of an import has the table before and after it, instead of single keys.
			keyChanges := s.node.ExpandTableRecord(record, everyKey, fsm.DiffItems)
			if !s.mayRevertKeys(ctx, table, keyChanges) {
				return false
			}
		}
		if len(entryChanges) > 0 && !s.mayRevertKeys(ctx, table, slices.Values(entryChanges)) {
			return false
		}
	}
	return true
}

// mayRevertKeys reports whether the caller may revert some changes of entries in one table.
func (s *Session) mayRevertKeys(ctx context.Context, table string, changes iter.Seq[fsm.Change]) bool {
	return s.areValuesWritable(table, changes) && s.isRevertWithinDomains(ctx, table, changes)
}

// areValuesWritable reports whether the caller may write the values that some changes have touched. If a table is synchronized from a
// database or a file, its permanent values are read-only, but its temporary values, such as bans, are not.
func (s *Session) areValuesWritable(table string, changes iter.Seq[fsm.Change]) bool {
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
