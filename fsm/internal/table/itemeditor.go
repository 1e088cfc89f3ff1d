package table

import (
	"postraft/dict"
	"postraft/fsm/packed"
)

// An ItemEditor makes the next version of a table by changing single items. The original does not change. Only one goroutine may
// use it.
type ItemEditor struct {
	next    Table // without the changes below
	entries *packed.Editor

	// These are the fields of the metadata. They are nil as long as all items are plain.
	items     *packed.Editor
	deadlines *packed.Editor
	networks  *networkIndex
}

// EditItems returns an editor for a hash table, or for the single networks of a cidr table.
func (t *Table) EditItems() *ItemEditor {
	return new(t.itemEditor())
}

func (t *Table) itemEditor() ItemEditor {
	e := ItemEditor{next: *t, entries: t.Edit()}
	if t.meta != nil {
		e.editMetadata(t.meta)
	}
	return e
}

func (e *ItemEditor) editMetadata(m *metadata) {
	e.items = m.items.Edit()
	e.deadlines = m.deadlines.Edit()
	if e.next.Type == dict.TypeCIDR {
		e.networks = m.networks.clone()
	}
}

// Item returns the current item of a key.
func (e *ItemEditor) Item(key []byte) dict.Item {
	value, _ := e.entries.Get(key)
	item, found := e.stored(key)
	switch {
	case !found:
		return dict.PlainItem(value)
	case e.networks != nil:
		return item
	default:
		return item.WithValue(value)
	}
}

// stored returns the element of metadata.items for a key.
func (e *ItemEditor) stored(key []byte) (item dict.Item, found bool) {
	if e.items == nil {
		return dict.Item{}, false
	}
	encoded, found := e.items.Get(key)
	if !found {
		return dict.Item{}, false
	}
	return decodeStored(encoded), true
}

// Set replaces the item of a key. It copies both.
func (e *ItemEditor) Set(key []byte, item dict.Item) {
	previous, hadMetadata := e.stored(key)
	if hadMetadata {
		e.networks.count(key, previous, -1)
	}
	if previous.IsTemporary() {
		e.deadlines.Delete(deadlineKey(key, previous.Expires))
	}
	if !item.IsPlain() {
		e.store(key, item)
	} else if hadMetadata {
		e.items.Delete(key)
	}
	// The entries of a cidr table are the lines of its text.
	if e.next.Type != dict.TypeCIDR {
		e.setEntry(key, item.Current().Value)
	}
}

// setEntry writes an entry, or deletes it if value is nil.
func (e *ItemEditor) setEntry(key, value []byte) {
	if value == nil {
		e.entries.Delete(key)
	} else {
		e.entries.Put(key, value)
	}
}

// store adds an item to the metadata.
func (e *ItemEditor) store(key []byte, item dict.Item) {
	if e.items == nil {
		e.editMetadata(&metadata{items: &packed.Table{}, deadlines: &packed.Table{}})
	}
	if e.networks == nil {
		e.items.Put(key, item.EncodeMetadata())
	} else {
		e.items.Put(key, item.Encode())
		e.networks.count(key, item, 1)
	}
	if item.IsTemporary() {
		e.deadlines.Put(deadlineKey(key, item.Expires), nil)
	}
}

// Table returns the edited table, with the version of the original. The editor must not be used after that.
func (e *ItemEditor) Table() *Table {
	next := e.next
	next.Table = e.entries.Table()
	next.meta = nil
	if e.items != nil && e.items.Len() > 0 {
		next.meta = &metadata{items: e.items.Table(), deadlines: e.deadlines.Table(), networks: e.networks}
	}
	return &next
}
