package table

import (
	"bytes"
	"cmp"
	"iter"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// A row is all that a hash table stores for one key, before any decoding.
type row struct {
	key      []byte
	value    []byte // of the entry; nil if there is none
	metadata []byte // the element of metadata.items; nil if there is none
}

func (r row) item() dict.Item {
	if r.metadata == nil {
		return dict.PlainItem(r.value)
	}
	return decodeStored(r.metadata).WithValue(r.value)
}

// changeTo returns the change to another row of the same key. Usually the note stays, and is then decoded only once.
func (r row) changeTo(next row) diff.Change {
	item := r.item()
	if r.metadata != nil && bytes.Equal(r.metadata, next.metadata) {
		return diff.NewChange(r.key, item, item.WithValue(next.value))
	}
	return diff.NewChange(r.key, item, next.item())
}

// valueChangeTo is changeTo without the items.
func (r row) valueChangeTo(next row) diff.Change {
	return diff.Change{Key: r.key, Old: r.value, New: next.value}
}

// A rowCursor reads the entries and the metadata of a hash table side by side, in key order. Where most keys are of interest, that is
// several times faster than looking each one up in both.
type rowCursor struct {
	entries  entryCursor
	metadata entryCursor

	row  row // the current one; its key is valid until the next call of advance
	done bool
}

// An entryCursor is a packed.Cursor that remembers its current entry. The value is nil at the end.
type entryCursor struct {
	cursor     *packed.Cursor
	key, value []byte
}

func (c *entryCursor) advance() {
	c.key, c.value, _ = c.cursor.Next()
}

// newRowCursor returns a cursor at the first row of t, which may be nil.
func newRowCursor(t *Table) *rowCursor {
	c := &rowCursor{
		entries:  entryCursor{cursor: cmp.Or(entriesOf(t), &packed.Table{}).Cursor()},
		metadata: entryCursor{cursor: Metadata(t).Cursor()},
	}
	c.entries.advance()
	c.metadata.advance()
	c.advance()
	return c
}

func (c *rowCursor) advance() {
	if c.row.value != nil {
		c.entries.advance()
	}
	if c.row.metadata != nil {
		c.metadata.advance()
	}
	order := compareKeys(c.entries.key, c.metadata.key)
	c.row = row{}
	if order <= 0 {
		c.row.key = c.entries.key
		c.row.value = c.entries.value
	}
	if order >= 0 {
		c.row.key = c.metadata.key
		c.row.metadata = c.metadata.value
	}
	c.done = c.row.key == nil
}

// compareKeys compares the current keys of two cursors. Nil stands for the end of a cursor, which follows all keys.
func compareKeys(a, b []byte) int {
	switch {
	case a == nil:
		return 1
	case b == nil:
		return -1
	default:
		return bytes.Compare(a, b)
	}
}

// diffRows is DiffItems for hash tables. It reads both completely, and calls describe only for the rows that differ.
func diffRows[C diff.Change | EncodedChange](from, to *Table, describe func(before, after row) C) iter.Seq[C] {
	return func(yield func(C) bool) {
		oldRows := newRowCursor(from)
		newRows := newRowCursor(to)
		for !oldRows.done || !newRows.done {
			before, after := oldRows.row, newRows.row
			order := compareKeys(before.key, after.key)
			if order < 0 {
				after = row{key: before.key}
			} else if order > 0 {
				before = row{key: after.key}
			}
			isSame := order == 0 && bytes.Equal(before.value, after.value) && bytes.Equal(before.metadata, after.metadata)
			if !isSame && !yield(describe(before, after)) {
				return
			}
			if order <= 0 {
				oldRows.advance()
			}
			if order >= 0 {
				newRows.advance()
			}
		}
	}
}
