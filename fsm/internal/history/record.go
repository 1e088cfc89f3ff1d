package history

import (
	"slices"
	"sort"
	"time"

	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/table"
)

// A Record is one change of a raft table, with enough of the previous state to reverse it. It must not be modified.
//
// A record has one of two shapes, and kind.go names the kinds of each:
//
//   - An entry record has the key with its old and new item. A put makes one, and a small import one for each changed key.
//   - A table record has the whole previous table. Tables are immutable, so that takes no copy.
//
// The records of a table are sorted by Index. The history stores no other past states: Undo computes them, backwards from the
// present table. For example, these records lead from the table {a=3} back to {a=1, b=2}:
//
//	index 7   entry record   b: 2 -> none
//	index 9   entry record   a: 1 -> 3
type Record struct {
	Index uint64    // of the log entry that made the change; all records of one command share it
	Time  time.Time // when the leader appended the log entry, by its clock
	Origin

	// Change is the content of an entry record.
	diff.Change

	// Together is the number of tables that the command has changed atomically. An undo that finds records in fewer tables knows that
	// some were evicted, and refuses to revert only a part. It is 0 for independent writes that share a log entry, and may be 0 for a
	// command on one table.
	Together uint32

	// Whole marks a table record. Dropped marks one after which no table has the name.
	Whole   bool
	Dropped bool

	gapMarks

	// Before is the content of a table record: the previous table, or nil if there was none.
	Before *table.Table `json:"-"`
}

// gapMarks say what a record still proves after newer records of its table were evicted. gaps.go maintains them.
type gapMarks struct {
	// rebuildable says that Undo of the remaining newer records yields the table as this record's log entry left it. Undo needs only
	// the oldest change of each key, so evicting "a: 2 -> 3" does no harm while "a: 1 -> 2" remains.
	rebuildable bool

	// superseded says that a newer change of the same key was evicted, so this record only looks like the key's last change. In a
	// table record, it says that this may be so for any key.
	superseded bool
}

// Undo returns a table as it was before the changes in records. now is the table after them.
func Undo(records []Record, now *table.Table) *table.Table {
	// The oldest table record has a complete state to start from, so all newer records are irrelevant.
	start := now
	oldest := slices.IndexFunc(records, func(r Record) bool { return r.Whole })
	if oldest >= 0 {
		start = records[oldest].Before
		records = records[:oldest]
	}
	if len(records) == 0 || start == nil {
		return start
	}

	editor := start.EditItems()
	for _, r := range slices.Backward(records) {
		editor.Set(r.Key, r.OldItem())
	}
	return table.WithVersion(editor.Table(), records[0].Index-1)
}

// firstAfter returns the position of the first record whose Index exceeds index, or len(records) if there is none.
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
