package table

import (
	"bytes"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// rebuildShare is the fraction of a table's keys that takes about as long to write one by one as the whole table takes to rebuild.
const rebuildShare = 32

// A SortedEditor is an ItemEditor for callers that visit keys in ascending order, and set each at most once. It is fast for any number
// of keys.
//
// An ItemEditor copies a leaf for each write, which suits a few keys of a large table. So a SortedEditor starts with one. Once the writes
// turn out to be many, it rebuilds the table instead: it copies the rows up to the next key, and then appends the new item.
type SortedEditor struct {
	single *ItemEditor // makes the first writes
	writes int

	rebuilder *rebuilder // makes all later writes; nil until then
}

// EditSorted returns an editor for a hash table, or for the single networks of a cidr table.
func (t *Table) EditSorted() *SortedEditor {
	return &SortedEditor{single: t.EditItems()}
}

// Item returns the item of a key that follows all keys which were set.
func (e *SortedEditor) Item(key []byte) dict.Item {
	if e.rebuilder == nil {
		return e.single.Item(key)
	}
	return e.rebuilder.seek(key).item()
}

// Set replaces the item of a key. It copies both.
func (e *SortedEditor) Set(key []byte, item dict.Item) {
	if e.rebuilder != nil {
		e.rebuilder.set(key, item)
		return
	}
	e.single.Set(key, item)
	e.writes++
	e.rebuildIfMany(e.writes)
}

// rebuildIfMany starts the rebuilder if that is faster for this number of writes.
func (e *SortedEditor) rebuildIfMany(writes int) {
	if original := &e.single.next; original.Type == dict.TypeHash && writes > original.Len()/rebuildShare {
		edited := e.single.Table()
		e.rebuilder = &rebuilder{original: edited, rows: newRowCursor(edited)}
	}
}

// Table returns the edited table, with the version of the original. The editor must not be used after that.
func (e *SortedEditor) Table() *Table {
	if e.rebuilder == nil {
		return e.single.Table()
	}
	return e.rebuilder.finish()
}

// A rebuilder copies a hash table, and replaces some of its rows on the way.
//
// Invariant: the builders have the final rows for all keys before the cursor.
type rebuilder struct {
	original *Table
	rows     *rowCursor

	entries   *packed.Builder // nil until a value changes, so that new notes alone do not copy the entries
	metadata  packed.Builder
	deadlines [][]byte // the deadlineKey of each temporary item, unsorted
	buffer    []byte   // memory for encoding the next item
}

// seek copies the rows before a key, and returns the row of that key, which is zero if there is none.
func (r *rebuilder) seek(key []byte) row {
	for compareKeys(r.rows.row.key, key) < 0 {
		r.copyRow()
	}
	if bytes.Equal(r.rows.row.key, key) {
		return r.rows.row
	}
	return row{}
}

func (r *rebuilder) copyRow() {
	current := r.rows.row
	var expires time.Time
	if current.metadata != nil && r.original.TemporaryLen() > 0 {
		expires = decodeStored(current.metadata).Expires
	}
	r.add(current, expires)
	r.rows.advance()
}

func (r *rebuilder) set(key []byte, item dict.Item) {
	replaced := r.seek(key)
	next := row{key: key, value: item.Current().Value}
	if r.entries == nil && !diff.SameValue(replaced.value, next.value) {
		r.copyEntriesBefore(key)
	}
	if replaced.key != nil {
		r.rows.advance()
	}
	if !item.IsPlain() {
		r.buffer = item.AppendMetadata(r.buffer[:0])
		next.metadata = r.buffer
	}
	r.add(next, item.Expires)
}

// copyEntriesBefore starts the new entries at the first key whose value changes.
func (r *rebuilder) copyEntriesBefore(changed []byte) {
	r.entries = &packed.Builder{}
	for key, value := range r.original.After(nil) {
		if bytes.Compare(key, changed) >= 0 {
			return
		}
		r.entries.Add(key, value)
	}
}

// add appends a row, unless it has no value. expires is zero for a permanent value.
func (r *rebuilder) add(next row, expires time.Time) {
	if next.value == nil {
		return
	}
	if r.entries != nil {
		r.entries.Add(next.key, next.value)
	}
	if next.metadata != nil {
		r.metadata.Add(next.key, next.metadata)
	}
	if !expires.IsZero() {
		r.deadlines = append(r.deadlines, deadlineKey(next.key, expires))
	}
}

func (r *rebuilder) finish() *Table {
	for !r.rows.done {
		r.copyRow()
	}
	next := *r.original
	if r.entries != nil {
		next.Table = builtOr(r.entries, r.original.Table)
	}
	next.meta = nil
	items := builtOr(&r.metadata, Metadata(r.original))
	if items.Len() == 0 {
		return &next
	}

	slices.SortFunc(r.deadlines, bytes.Compare)
	var deadlines packed.Builder
	for _, deadline := range r.deadlines {
		deadlines.Add(deadline, nil)
	}
	next.meta = &metadata{items: items, deadlines: builtOr(&deadlines, &packed.Table{})}
	return &next
}

// builtOr returns the table of a builder. If an existing table is equal, it returns that one, so that both versions share their memory.
func builtOr(builder *packed.Builder, existing *packed.Table) *packed.Table {
	built, _ := builder.Table() // It cannot fail, because the keys ascend.
	if built.Digest() == existing.Digest() {
		return existing
	}
	return built
}
