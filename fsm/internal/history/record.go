package history

import (
	"slices"
	"sort"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/table"
)

// recordOverhead estimates the memory of a Record in bytes, besides its key, values and previous version of the table.
const recordOverhead = 200

// itemsOverhead estimates the memory of an ItemChange in bytes, besides its values and notes.
const itemsOverhead = 280

// A Record is one change of a raft table: of one entry, or of the table as a whole. It must not be modified.
type Record struct {
	Index uint64    // of the log entry that made the change
	Time  time.Time // when the leader appended the log entry, by its clock
	Origin

	diff.Change // of one entry

	// Together is how many tables the command has changed atomically, so that an undo notices when the history has lost one of
	// them. It is 0 for separate writes, and may be 0 for one table.
	Together uint32

	Whole   bool // the table was created, dropped, imported or renamed
	Dropped bool // with Whole: no table has the name afterwards

	// rebuildable says that Undo of all later records yields the table as this record's log entry left it. That can be so
	// even if later records were evicted, because Undo needs only the first change of each key.
	rebuildable bool

	// superseded says that a later change of the entry was evicted, so that this record may look like the entry's newest change
	// without being it. With Whole, it says that this may be so for some entry.
	superseded bool

	Before *table.Table `json:"-"` // with Whole: the previous version of the table, nil if it was created
}

// ByCache reports whether Postfix changed the entry, or expire-after or max-entries removed it.
func (r *Record) ByCache() bool {
	return !r.Whole && (r.Way == WayProxywrite || r.Way == WayExpiry && !r.EndsTemporary())
}

// EndsTemporary reports whether the record is the expiry of a temporary value.
func (r *Record) EndsTemporary() bool {
	return r.Way == WayExpiry && r.Items != nil && r.Items.Old.IsTemporary()
}

// isVersion reports whether the record holds a previous version of the table that takes memory.
func (r *Record) isVersion() bool { return r.Before != nil && r.Way != WayRename }

// isRename reports whether the record gave a table its name. Its previous version shares the entries with the table.
func (r *Record) isRename() bool { return r.Before != nil && r.Way == WayRename }

// changesEntry reports whether the record is of one entry and has changed it.
func (r *Record) changesEntry() bool {
	return !r.Whole && !r.IsEmpty()
}

// isUndoable reports whether an operator can undo the record. Undo leaves out what caches wrote, and refuses creations,
// renames and expiries.
func (r *Record) isUndoable() bool {
	return r.isVersion() || r.changesEntry() && !r.ByCache() && !r.EndsTemporary()
}

// isRefresh reports whether an import has written the entry again with its value, which only delays its expiry.
func (r *Record) isRefresh() bool {
	return !r.Whole && !r.changesEntry() && slices.Contains(imports, r.Way)
}

// size estimates the memory of the record in bytes. A previous version of a table counts in full, though it may share
// memory with later versions.
func (r *Record) size() int64 {
	size := RecordSize(r.Change)
	if r.isVersion() {
		size += table.StoredSize(r.Before)
	}
	return size
}

// firstAfter returns the position of the first record after an index.
func firstAfter(records []Record, index uint64) int {
	return sort.Search(len(records), func(i int) bool { return records[i].Index > index })
}

// recordsAt returns the records of the log entry at index. No entry has index 0.
func recordsAt(records []Record, index uint64) []Record {
	if index == 0 {
		return nil
	}
	return records[firstAfter(records, index-1):firstAfter(records, index)]
}

// Undo returns a table as it was before the changes in records. now is the table after them.
func Undo(records []Record, now *table.Table) *table.Table {
	whole := slices.IndexFunc(records, func(r Record) bool { return r.Whole })
	if whole >= 0 {
		now = records[whole].Before
		records = records[:whole]
	}
	if len(records) == 0 || now == nil {
		return now
	}
	e := now.EditItems()
	for _, r := range slices.Backward(records) {
		e.Set(r.Key, r.OldItem())
	}
	return table.WithVersion(e.Table(), records[0].Index-1)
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
