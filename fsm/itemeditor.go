package fsm

import (
	"postraft/dict"
	"postraft/fsm/internal/diff"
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
	e := &ItemEditor{next: *t, entries: t.Edit()}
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
	if previous, found := e.stored(key); found {
		e.items.Delete(key)
		e.networks.count(key, previous, -1)
		if previous.IsTemporary() {
			e.deadlines.Delete(deadlineKey(key, previous.Expires))
		}
	}
	if !item.IsPlain() {
		e.store(key, item)
	}

	value := item.Current().Value
	switch {
	case e.next.Type == dict.TypeCIDR:
		// The entries are the lines of the text.
	case value == nil:
		e.entries.Delete(key)
	default:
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

// withItems returns t with some items replaced. items has verified results of dict.Item.Encode, and may be nil.
func (t *Table) withItems(items *packed.Table) *Table {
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

// rebuiltWith is withItems for a hash table in which many items change. Rebuilding it is several times faster than editing it.
func (t *Table) rebuiltWith(items *packed.Table) *Table {
	entries := overlay(t.Table, items, func(item dict.Item) []byte { return item.Current().Value })
	stored := overlay(t.storedItems(), items, func(item dict.Item) []byte {
		if item.IsPlain() {
			return nil
		}
		return item.EncodeMetadata()
	})
	next := newTable(entries, t.Type, t.Version, t.Settings)
	next.meta, _ = newMetadata(next, stored) // It cannot fail, because both come from the same verified items.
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
