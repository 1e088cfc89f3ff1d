package history

// This file estimates the memory of history records, in bytes. The limits of the history apply to these estimates.
//
// Invariant: an estimate depends only on the content of a record. So a node that has read a snapshot evicts the same records as a node that
// has applied the log.

import (
	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/table"
)

const (
	recordOverhead = 200 // of a Record, besides its key, its values and its previous table
	itemsOverhead  = 280 // of a change with notes or temporary values, besides their text
)

// size estimates the memory of the record. A previous table counts in full, although it may share memory with later versions.
func (r *Record) size() int64 {
	size := RecordSize(r.Change)
	if r.holdsOldTable() {
		size += table.StoredSize(r.Before)
	}
	return size
}

// RecordSize estimates the memory of a Record with this change, in bytes.
func RecordSize(c diff.Change) int64 {
	if c.Items == nil {
		return int64(recordOverhead + len(c.Key) + len(c.Old) + len(c.New))
	}
	size := recordOverhead + itemsOverhead + len(c.Key)
	for _, layer := range []dict.Layer{c.Items.Old.Permanent, c.Items.Old.Temporary, c.Items.New.Permanent, c.Items.New.Temporary} {
		size += len(layer.Value) + 2*len(layer.Note)
	}
	return int64(size)
}
