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
	// Merging sorted tables is several times faster than editing, but it only changes the permanent values of a hash table.
	if t.Type == dict.TypeHash && (e.Scope == PermanentOnly || !t.HasMetadata()) {
		permanent := diff.Merge(t.Permanent(), e.Written).Edit()
		for key := range e.Removed.All() {
			permanent.Delete(key)
		}
		return ReplaceItems(t.Reimported(permanent.Table()), e.Items)
	}

	editor := t.EditItems()
	for change := range e.Changes(editor.Item) {
		editor.Set(change.Key, change.NewItem())
	}
	return editor.Table()
}

// ReplaceItems returns t with some items replaced. items has verified results of dict.Item.Encode, and may be nil.
func ReplaceItems(t *Table, items *packed.Table) *Table {
	if items == nil {
		return t
	}
	if t.Type == dict.TypeHash && items.Len() > t.Len()/8 {
		return t.rebuiltWith(items)
	}
	e := t.EditItems()
	for key, encoded := range items.After(nil) {
		e.Set(key, decodeStored(encoded))
	}
	return e.Table()
}

// rebuiltWith is ReplaceItems for a hash table in which many items change. Rebuilding it is several times faster than editing it.
func (t *Table) rebuiltWith(items *packed.Table) *Table {
	entries := overlay(t.Table, items, func(item dict.Item) []byte { return item.Current().Value })
	stored := overlay(Metadata(t), items, func(item dict.Item) []byte {
		if item.IsPlain() {
			return nil
		}
		return item.EncodeMetadata()
	})
	next := New(entries, t.Type, t.Version, t.Settings)
	_ = LoadMetadata(next, stored) // It cannot fail, because both come from the same verified items.
	return next
}

// overlay returns base with the value that valueOf returns for each of the items. Nil removes the key.
func overlay(base, items *packed.Table, valueOf func(dict.Item) []byte) *packed.Table {
	// Build cannot fail, because the keys ascend.
	result, _ := packed.Build(func(yield func(key, value []byte) bool) {
		for c := range diff.Join(base, items) {
			value := c.Old
			if c.New != nil {
				value = valueOf(decodeStored(c.New))
			}
			if value != nil && !yield(c.Key, value) {
				return
			}
		}
	})
	return result
}
