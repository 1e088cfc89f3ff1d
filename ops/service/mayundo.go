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

// MayUndo reports whether the caller has the rights to undo a change. records are the records of the change that the caller has read from
// the history, and must not be empty. A single record with a key stands for the undo of that entry alone.
func (s *Session) MayUndo(ctx context.Context, records []fsm.TableRecord) bool {
	first := records[0]
	if len(records) == 1 && !tables.IsAboutTable(first) {
		return s.mayRevert(ctx, first.Table, changesIn(records))
	}
	for table, recordsOfTable := range groupByTable(records) {
		if slices.ContainsFunc(recordsOfTable, tables.IsAboutTable) && s.CheckWritable(table) != nil {
			return false
		}
		if !s.mayWriteValues(table, changesIn(recordsOfTable)) {
			return false
		}
	}
	if s.rights.IsRestricted() {
		return s.mayRevertLogEntry(ctx, first.Index) // The change may have records that the caller cannot read.
	}
	return true
}

// mayRevertLogEntry reports whether the caller may revert all that a Raft log entry has changed, in any table.
func (s *Session) mayRevertLogEntry(ctx context.Context, index uint64) bool {
	everyKey := func([]byte) bool { return true }
	for table, records := range groupByTable(s.recordsOfLogEntry(index)) {
		var entryChanges []fsm.Change
		for _, record := range records {
			if !record.Whole {
				entryChanges = append(entryChanges, record.Change)
				continue
			}
			if !s.mayRevert(ctx, table, s.node.ExpandTableRecord(record, everyKey, fsm.DiffItems)) {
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
	for change := range fsm.ByLayer(changes) {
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

// recordsOfLogEntry returns the records of a Raft log entry, whether or not the caller may read them. It omits the writes to Postfix's
// caches, which an undo does not revert.
func (s *Session) recordsOfLogEntry(index uint64) []fsm.TableRecord {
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
