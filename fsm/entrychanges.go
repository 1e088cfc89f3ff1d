package fsm

import (
	"iter"

	"postraft/dict"
	"postraft/fsm/packed"
)

// entryChanges are the changes that one command makes to single entries of one table.
type entryChanges struct {
	table   string
	added   *packed.Table // the entries to write
	removed *packed.Table // the keys to delete
	items   *packed.Table // see TypeItems; may be nil

	// isImport makes added and removed apply to the permanent values only. Otherwise they also end temporary ones.
	isImport bool
}

func (c entryChanges) len() int {
	count := c.added.Len() + c.removed.Len()
	if c.items != nil {
		count += c.items.Len()
	}
	return count
}

// each yields the changes in the order in which they are made. current returns the item that a key has at that moment.
func (c entryChanges) each(current func(key []byte) dict.Item) iter.Seq[Change] {
	write := func(key, value []byte) Change {
		item := current(key)
		if c.isImport {
			return NewChange(key, item, item.WithPermanent(value))
		}
		return NewChange(key, item, item.Put(value))
	}
	return func(yield func(Change) bool) {
		// Deletions come first, because the writes could otherwise exceed max-entries and evict other entries.
		for key := range c.removed.After(nil) {
			change := write(key, nil)
			if !change.IsEmpty() && !yield(change) {
				return
			}
		}
		for key, value := range c.added.After(nil) {
			if !yield(write(key, value)) {
				return
			}
		}
		if c.items == nil {
			return
		}
		for key, encoded := range c.items.After(nil) {
			change := NewChange(key, current(key), decodeStored(encoded))
			if (change.Old != nil || change.New != nil) && !yield(change) {
				return
			}
		}
	}
}

// historySize estimates how many bytes the history needs for the changes to t. It counts writes that change nothing only if
// withEmpty is set.
func (c entryChanges) historySize(t *Table, withEmpty bool) int64 {
	size := int64(0)
	for change := range c.each(t.Item) {
		if withEmpty || !change.IsEmpty() {
			size += change.size()
		}
	}
	return size
}

// result returns t after the changes.
func (c entryChanges) result(t *Table) *Table {
	if t.meta != nil && !c.isImport || t.Type == dict.TypeCIDR {
		e := t.EditItems()
		for change := range c.each(e.Item) {
			e.Set(change.Key, change.NewItem())
		}
		return e.Table()
	}
	e := merge(t.Permanent(), c.added).Edit()
	for key := range c.removed.All() {
		e.Delete(key)
	}
	return t.Reimported(e.Table()).withItems(c.items)
}

// changeEntries makes the changes. With whole, it replaces the table by the result. The history then has one record for all of
// them, as it has when single records would be too large.
func (b *batch) changeEntries(changes entryChanges, whole bool) {
	previous := b.table(changes.table)
	if whole {
		b.replace(changes.table, previous, changes.result(previous).withVersion(b.index))
		return
	}
	if changes.historySize(previous, false) > b.f.history.maxEntryRecords() {
		// The entries still change one by one, because their order in a cache is replicated state.
		b.recordWhole(changes.table, previous, false)
		b.unrecorded = true
		defer func() { b.unrecorded = false }()
	}
	e := b.edit(changes.table)
	for change := range changes.each(e.Item) {
		e.set(change.Key, change.NewItem(), b.origin.Way)
		e.evictSurplus()
	}
}
