package fsm

import (
	"iter"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// A keyEdit is what one command does to some keys of one table. A key occurs in at most one of its parts.
//
// Invariant: editKeys and editAsWhole leave the same items. They differ in the history, and in the order in which a cache evicts its
// entries. That order is replicated state, so a command must choose between the two in the same way on every node.
type keyEdit struct {
	table   string
	removed *packed.Table // the keys whose value is deleted
	written *packed.Table // the keys with their new values
	items   *packed.Table // the keys with their new items, as results of dict.Item.Encode; may be nil
	scope   valueScope    // of removed and written
}

// A valueScope says what the write or the deletion of a bare value does to the other layer of an item.
type valueScope int

const (
	wholeItem     valueScope = iota // it also ends a temporary value, as "postraft put" does
	permanentOnly                   // it leaves a temporary value in place, as an import does
)

// write returns an item after a value has been written to it. Nil deletes the value.
func (s valueScope) write(item dict.Item, value []byte) dict.Item {
	if s == permanentOnly {
		return item.WithPermanent(value)
	}
	return item.Put(value)
}

// len returns the number of keys.
func (e keyEdit) len() int {
	count := e.removed.Len() + e.written.Len()
	if e.items != nil {
		count += e.items.Len()
	}
	return count
}

// changes yields the changes in the order in which they are made. itemOf returns the item that a key has at that moment. A write of
// the current value is yielded too, because it renews the entry of a cache.
func (e keyEdit) changes(itemOf func(key []byte) dict.Item) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		// Deletions come first, because the writes could otherwise exceed max-entries and evict other entries.
		for key := range e.removed.After(nil) {
			item := itemOf(key)
			change := NewChange(key, item, e.scope.write(item, nil))
			if !change.IsEmpty() && !yield(change) {
				return
			}
		}
		for key, value := range e.written.After(nil) {
			item := itemOf(key)
			if !yield(NewChange(key, item, e.scope.write(item, value))) {
				return
			}
		}
		if e.items == nil {
			return
		}
		for key, encoded := range e.items.After(nil) {
			change := NewChange(key, itemOf(key), decodeStored(encoded))
			staysAbsent := change.Old == nil && change.New == nil
			if !staysAbsent && !yield(change) {
				return
			}
		}
	}
}

// recordBytes estimates the memory of one history record for each change to a table. It is 0 if the edit writes nothing.
func (e keyEdit) recordBytes(table *Table) int64 {
	var size int64
	for change := range e.changes(table.Item) {
		size += recordSize(change)
	}
	return size
}

// appliedTo returns a table after the edit.
func (e keyEdit) appliedTo(table *Table) *Table {
	// Merging sorted tables is several times faster than editing, but it only changes the permanent values of a hash table.
	if table.Type == dict.TypeHash && (e.scope == permanentOnly || !table.HasMetadata()) {
		permanent := diff.Merge(table.Permanent(), e.written).Edit()
		for key := range e.removed.All() {
			permanent.Delete(key)
		}
		return table.Reimported(permanent.Table()).withItems(e.items)
	}

	editor := table.EditItems()
	for change := range e.changes(editor.Item) {
		editor.Set(change.Key, change.NewItem())
	}
	return editor.Table()
}

// editKeys makes the changes one by one, with a history record for each. If those records would not fit into the history, it gets one
// record for the whole table instead.
func (b *batch) editKeys(edit keyEdit) {
	previous := b.table(edit.table)
	if edit.recordBytes(previous) > b.f.history.maxEntryRecords() {
		b.recordWhole(edit.table, previous, false)
		b.unrecorded = true
		defer func() { b.unrecorded = false }()
	}
	editor := b.edit(edit.table)
	for change := range edit.changes(editor.Item) {
		editor.set(change.Key, change.NewItem(), b.origin.Way)
		editor.evictSurplus()
	}
}

// editAsWhole replaces the table by the result of the edit, with one history record.
func (b *batch) editAsWhole(edit keyEdit) {
	previous := b.table(edit.table)
	b.replace(edit.table, previous, edit.appliedTo(previous).withVersion(b.index))
}
