package journal

// This file makes a record by comparing two states. The states of one process share most of their memory, so that takes time in
// proportion to the difference.

import (
	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/internal/wire"
	"postraft/fsm/packed"
)

// A definition has the properties of a table that rarely change. It is stored as JSON, with these field names.
type definition struct {
	Type     string
	Settings dict.Settings `json:",omitzero"`
}

func definitionOf(t *table.Table) definition {
	return definition{Type: t.Type, Settings: t.Settings}
}

// Compare returns the record that leads from one state to another. It has no Tables if their tables are equal. ok is false if the
// changed entries take more than limit bytes.
func Compare(from, to *state.State, limit int64) (record *Record, ok bool) {
	record = &Record{Index: to.Index, Term: to.Term}
	for name := range from.Each() {
		if _, exists := to.Table(name); !exists {
			record.Tables = append(record.Tables, TableChange{Name: name, IsDropped: true})
		}
	}

	c := &comparison{bytesLeft: limit}
	for name, next := range to.Each() {
		previous, _ := from.Table(name)
		if previous == next {
			continue
		}
		change := c.compareTables(name, previous, next)
		if c.bytesLeft < 0 {
			return nil, false
		}
		record.Tables = append(record.Tables, change)
	}
	return record, true
}

// A comparison stops encoding edits once bytesLeft is negative. Its results are then incomplete.
type comparison struct {
	bytesLeft int64
}

// compareTables returns the change between two versions of a table. previous is nil for a new table.
func (c *comparison) compareTables(name string, previous, next *table.Table) TableChange {
	if previous == nil {
		previous = emptyTable()
	}
	change := TableChange{Name: name, version: next.Version}
	if definitionOf(previous) != definitionOf(next) {
		change.definition = wire.JSON(definitionOf(next))
	}
	change.entries = c.compareEntries(previous.Table, next.Table)
	change.metadata = c.compareEntries(table.Metadata(previous), table.Metadata(next))
	return change
}

// compareEntries measures the edits before it encodes them. Growing a buffer up to the limit would leave five times as much garbage, just
// when an import has doubled the memory of a table.
func (c *comparison) compareEntries(previous, next *packed.Table) delta {
	size := measureEdits(previous, next, c.bytesLeft)
	c.bytesLeft -= size
	if c.bytesLeft < 0 {
		return delta{}
	}
	edits := make([]byte, 0, size)
	for change := range diff.Entries(previous, next) {
		edits = appendEdit(edits, change)
	}
	return delta{edits: edits, digest: next.Digest()}
}

// measureEdits returns the encoded size of the edits between two versions. It stops counting once the size exceeds limit.
func measureEdits(previous, next *packed.Table, limit int64) int64 {
	var size int64
	var edit []byte
	for change := range diff.Entries(previous, next) {
		edit = appendEdit(edit[:0], change)
		size += int64(len(edit))
		if size > limit {
			break
		}
	}
	return size
}

func appendEdit(edits []byte, change diff.Change) []byte {
	if change.New == nil {
		return wire.AppendBytes(append(edits, kindDelete), change.Key)
	}
	edits = wire.AppendBytes(append(edits, kindPut), change.Key)
	return wire.AppendBytes(edits, change.New)
}

// emptyTable returns what precedes the first version of a table. It has no type, so its definition differs from any other.
func emptyTable() *table.Table {
	return &table.Table{Table: &packed.Table{}}
}
