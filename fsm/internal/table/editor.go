package table

import (
	"bytes"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/writeorder"
)

// An Editor is the ItemEditor of the state machine. It also keeps the base and the order of a cache, and returns each change for the
// history. The changes share memory with the arguments and the table.
type Editor struct {
	items ItemEditor
	order *writeorder.Editor
}

// NewEditor returns an editor for the next version of t, which does not change.
func NewEditor(t *Table) *Editor {
	return &Editor{items: t.itemEditor(), order: t.order.Edit()}
}

// Type returns the type of the table.
func (e *Editor) Type() string { return e.items.next.Type }

// Settings returns the settings of the table.
func (e *Editor) Settings() dict.Settings { return e.items.next.Settings }

// Order returns the editor of the order, which is nil unless the table is a cache.
func (e *Editor) Order() *writeorder.Editor { return e.order }

// Get returns the current value of an entry.
func (e *Editor) Get(key []byte) (value []byte, found bool) { return e.items.entries.Get(key) }

// Item returns the current item of a key.
func (e *Editor) Item(key []byte) dict.Item { return e.items.Item(key) }

// Put adds an entry to a hash table, or replaces its value. It ends a temporary value, and keeps the note.
func (e *Editor) Put(key, value []byte) diff.Change {
	if _, hasMetadata := e.items.stored(key); hasMetadata {
		return e.Set(key, e.Item(key).Put(value))
	}
	old, _ := e.items.entries.Put(key, value)
	e.order.RecordWrite(key)
	change := diff.Change{Key: key, Old: old, New: value}
	e.updateBase(change)
	return change
}

func (e *Editor) updateBase(change diff.Change) {
	if next := &e.items.next; next.base.IsKnown() {
		next.base = next.base.after(next.Type, slices.Values([]diff.Change{change}))
	}
}

// Delete removes the whole item of a key.
func (e *Editor) Delete(key []byte) diff.Change { return e.Set(key, dict.Item{}) }

// Set replaces the item of a key.
func (e *Editor) Set(key []byte, item dict.Item) diff.Change {
	previous := e.Item(key)
	e.items.Set(key, item)
	change := diff.NewChange(key, previous, item)
	e.order.Record(change)
	e.updateBase(change)
	return change
}

// EndTemporary ends the temporary values that are due, the earliest first and at most limit. The changes are sorted by key.
func (e *Editor) EndTemporary(now time.Time, limit int) []diff.Change {
	if e.items.deadlines == nil {
		return nil
	}
	changes := e.items.dueChanges(now, limit)
	e.items.endAll(changes)
	for _, change := range changes {
		e.order.Record(change)
	}
	return changes
}

// Table returns the edited table under a version. The editor must not be used after that.
func (e *Editor) Table(version uint64) *Table {
	next := e.items.Table()
	next.Version = version
	next.order = e.order.Order()
	return next
}

// dueChanges returns the changes that end the earliest of the items that are due, sorted by key.
func (e *ItemEditor) dueChanges(now time.Time, limit int) []diff.Change {
	var changes []diff.Change
	deadline, _, found := e.deadlines.First()
	for found && len(changes) < limit {
		key, expires := splitDeadlineKey(deadline)
		if expires.After(now) {
			break
		}
		item := e.Item(key)
		changes = append(changes, diff.NewChange(key, item, item.WithoutTemporary()))
		deadline, _, found = e.deadlines.Next(deadline)
	}
	slices.SortFunc(changes, func(a, b diff.Change) int { return bytes.Compare(a.Key, b.Key) })
	return changes
}

// endAll makes the changes that dueChanges has returned. It removes the old items in bulk first, because Set would
// spend most of its time on that.
func (e *ItemEditor) endAll(changes []diff.Change) {
	var keys, deadlines, deleted [][]byte
	for _, change := range changes {
		keys = append(keys, change.Key)
		deadlines = append(deadlines, deadlineKey(change.Key, change.OldItem().Expires))
		e.networks.count(change.Key, change.OldItem(), -1)
		if change.New == nil && e.next.Type != dict.TypeCIDR {
			deleted = append(deleted, change.Key)
		}
	}
	slices.SortFunc(deadlines, bytes.Compare)
	e.items.DeleteAll(keys)
	e.deadlines.DeleteAll(deadlines)
	e.entries.DeleteAll(deleted)

	for _, change := range changes {
		e.Set(change.Key, change.NewItem())
	}
}
