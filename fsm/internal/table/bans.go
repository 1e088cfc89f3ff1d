package table

// A table keeps an expired ban until a leader removes it, but lookups ignore the ban from its end on (see dict.Query). This file gives
// the same view to readers that need more than the answer to one lookup.

import (
	"iter"

	"postraft/dict"
)

// ItemView returns what the table holds for a key, as Item does, but allocates no memory.
func (t *Table) ItemView(key []byte) dict.ItemView {
	value, _ := t.Get(key)
	return t.viewWithValue(key, value)
}

// viewWithValue is ItemView for a caller that has already read the entry of the key.
func (t *Table) viewWithValue(key, value []byte) dict.ItemView {
	var item dict.ItemView
	if t.meta != nil {
		encoded, found := t.meta.items.Get(key)
		if found {
			item = viewStored(encoded)
		}
	}
	switch {
	case t.Type == dict.TypeCIDR:
		// The metadata has the values of a network. In other tables, the current value is only in the entry.
	case item.IsTemporary():
		item.Temporary.Value = value
	default:
		item.Permanent.Value = value
	}
	return item
}

// viewStored is like decodeStored, but allocates no memory.
func viewStored(encoded []byte) dict.ItemView {
	item, _ := dict.ViewItem(encoded)
	return item
}

// HasTemporaryValue reports whether lookups get a temporary value for a key, which they do not from an overdue ban. t may be nil.
func (t *Table) HasTemporaryValue(key []byte, clock dict.Clock) bool {
	if t == nil || t.TemporaryLen() == 0 {
		return false
	}
	return t.ItemView(key).WithoutOverdueBan(key, clock).IsTemporary()
}

// OverdueBans yields the keys whose bans are overdue. It reads only the expired items. A key is valid until the next one is yielded.
func (t *Table) OverdueBans(clock dict.Clock) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if t.TemporaryLen() == 0 {
			return
		}
		now := clock.Now()
		for deadline := range t.meta.deadlines.After(nil) {
			key, expires := splitDeadlineKey(deadline)
			if expires.After(now) {
				return
			}
			if !t.HasTemporaryValue(key, clock) && !yield(key) {
				return
			}
		}
	}
}

// WithoutOverdueBans returns the table as lookups see it now.
func (t *Table) WithoutOverdueBans(clock dict.Clock) *Table {
	if t.TemporaryLen() == 0 {
		return t
	}
	editor := t.EditItems()
	for key := range t.OverdueBans(clock) {
		editor.Set(key, t.Item(key).WithoutTemporary())
	}
	return editor.Table()
}
