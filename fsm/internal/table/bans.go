package table

// A ban is a temporary value that blocks mail, such as "192.0.2.7 REJECT" until noon. After noon the ban is overdue: it stays in the
// table until a leader removes it, but lookups ignore it (see dict.Query). This file gives other readers the same view.
//
// An item is all that a table holds for a key, and is stored in two places. The entry has the current value. The metadata has the rest:
// the notes, the expiry, and the permanent value behind a temporary one.

import (
	"iter"

	"postraft/dict"
)

// ItemView returns what the table holds for a key, as Item does, but allocates no memory.
func (t *Table) ItemView(key []byte) dict.ItemView {
	value, _ := t.Get(key)
	return t.itemViewWith(key, value)
}

// itemViewWith is ItemView for a caller that has already read the current value from the entry.
func (t *Table) itemViewWith(key, current []byte) dict.ItemView {
	item := t.metadataOf(key)
	if t.Type == dict.TypeCIDR {
		return item // A single network has no entry, so its metadata includes the values.
	}
	if item.IsTemporary() {
		item.Temporary.Value = current
	} else {
		item.Permanent.Value = current
	}
	return item
}

// metadataOf returns the part of an item that is stored in the metadata, or the zero ItemView if there is none.
func (t *Table) metadataOf(key []byte) dict.ItemView {
	if t.meta == nil {
		return dict.ItemView{}
	}
	encoded, found := t.meta.items.Get(key)
	if !found {
		return dict.ItemView{}
	}
	return viewVerifiedItem(encoded)
}

// viewVerifiedItem decodes a stored item without allocating memory.
func viewVerifiedItem(encoded []byte) dict.ItemView {
	item, _ := dict.ViewItem(encoded) // The state machine has verified the item before storing it.
	return item
}

// HasTemporaryValue reports whether a key has a temporary value that is not an overdue ban. t may be nil.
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
		earliestFirst := t.meta.deadlines.After(nil)
		for deadline := range earliestFirst {
			key, expires := splitDeadlineKey(deadline)
			if expires.After(now) {
				return
			}
			// An expired value that is no ban, such as a forward, still applies.
			isBan := !t.HasTemporaryValue(key, clock)
			if isBan && !yield(key) {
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
