package table

import (
	"iter"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// A KeyEdit is what one command does to some keys of one table. A key occurs in at most one of its parts.
//
// Invariant: making the Changes one by one leaves the same items as AppliedTo.
type KeyEdit struct {
	Removed *packed.Table // the keys whose value is deleted
	Written *packed.Table // the keys with their new values
	Items   *packed.Table // the keys with their new items, which CheckItems has accepted; may be nil
	Scope   Scope         // of Removed and Written
}

// A Scope says what the write or the deletion of a bare value does to the other layer of an item.
type Scope int

// The scopes.
const (
	WholeItem     Scope = iota // it also ends a temporary value, as "postraft put" does
	PermanentOnly              // it leaves a temporary value in place, as an import does
)

// write returns an item after a value has been written to it. Nil deletes the value.
func (s Scope) write(item dict.Item, value []byte) dict.Item {
	if s == PermanentOnly {
		return item.WithPermanent(value)
	}
	return item.Put(value)
}

// Len returns the number of keys.
func (e KeyEdit) Len() int {
	count := e.Removed.Len() + e.Written.Len()
	if e.Items != nil {
		count += e.Items.Len()
	}
	return count
}

// Changes yields the changes in the order in which they are made. itemOf returns the item that a key has at that moment. A write of
// the current value is yielded too, because it renews the entry of a cache.
func (e KeyEdit) Changes(itemOf func(key []byte) dict.Item) iter.Seq[diff.Change] {
	return func(yield func(diff.Change) bool) {
		// Deletions come first, because the writes could otherwise exceed max-entries and evict other entries.
		for key := range e.Removed.After(nil) {
			item := itemOf(key)
			change := diff.NewChange(key, item, e.Scope.write(item, nil))
			if !change.IsEmpty() && !yield(change) {
				return
			}
		}
		for key, value := range e.Written.After(nil) {
			item := itemOf(key)
			if !yield(diff.NewChange(key, item, e.Scope.write(item, value))) {
				return
			}
		}
		if e.Items == nil {
			return
		}
		for key, encoded := range e.Items.After(nil) {
			change := diff.NewChange(key, itemOf(key), decodeStored(encoded))
			staysAbsent := change.Old == nil && change.New == nil
			if !staysAbsent && !yield(change) {
				return
			}
		}
	}
}

// AppliedTo returns a table after the edit.
func (e KeyEdit) AppliedTo(t *Table) *Table {
	// New permanent values leave all notes in place, so those need not even be read.
	if t.Type == dict.TypeHash && t.TemporaryLen() == 0 && e.Removed.Len() == 0 {
		next := *t
		next.Table = diff.Merge(t.Table, e.Written)
		return ReplaceItems(&next, e.Items)
	}
	editor := t.EditSorted()
	for write := range diff.Join(e.Removed, e.Written) {
		editor.Set(write.Key, e.Scope.write(editor.Item(write.Key), write.New))
	}
	return ReplaceItems(editor.Table(), e.Items)
}

// ReplaceItems returns t with some items replaced. items has verified results of dict.Item.Encode, and may be nil.
func ReplaceItems(t *Table, items *packed.Table) *Table {
	if items == nil {
		return t
	}
	e := t.EditSorted()
	e.rebuildIfMany(items.Len())
	for key, encoded := range items.After(nil) {
		e.Set(key, decodeStored(encoded))
	}
	return e.Table()
}
