package fsm

// This file applies a change of many keys to one table, in one of two ways: key by key (editKeys), or by replacing the table (editAsWhole).
//
// Invariant: both ways leave the same items. They differ in the history, and in the order in which a cache evicts its entries. That order
// is replicated state, so a command must choose between the two in the same way on every node.

import (
	"postraft/fsm/internal/history"
	"postraft/fsm/internal/table"
)

// editKeys makes the changes one by one, with a history record for each. If those records would not fit into the history, it gets one
// record for the whole table instead.
func (b *batch) editKeys(name string, edit table.KeyEdit) {
	previous := b.table(name)
	if limit := b.f.history.MaxEntryRecords(); historySize(edit, previous, limit) > limit {
		b.recordWhole(name, Record{Before: previous})
		b.unrecorded = true
		defer func() { b.unrecorded = false }()
	}
	e := b.edit(name)
	for change := range edit.Changes(e.Item) {
		e.record(e.Set(change.Key, change.NewItem()), b.origin.Way)
		e.evictSurplus()
	}
}

// editAsWhole replaces the table by the result of the edit, with one history record.
func (b *batch) editAsWhole(name string, edit table.KeyEdit) {
	previous := b.table(name)
	b.replace(name, previous, table.WithVersion(edit.AppliedTo(previous), b.index))
}

// historySize estimates the memory of one history record for each change to t. It is 0 if the edit writes nothing. It stops
// counting once the size exceeds limit.
func historySize(edit table.KeyEdit, t *Table, limit int64) int64 {
	var size int64
	for change := range edit.Changes(t.Item) {
		size += history.RecordSize(change)
		if size > limit {
			break
		}
	}
	return size
}
