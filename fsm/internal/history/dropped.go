package history

// This file limits the memory that dropped tables take.
//
// The record of a drop holds the whole table, so that the table can be restored. The other limits of the history spare the newest change
// of each table, which for a dropped table is the drop. A script that imports list-0101, list-0102 and so on, and drops each after a day,
// would therefore fill the memory.
//
// So a dropped table is "displaced" once the tables that were dropped after it take more than maxDropped bytes, and the history then
// forgets it. With a limit of 64 MiB and tables of 10 MB, the last seven remain. The latest drop is never displaced, however large it was.
//
// There is one exception, because an undo is refused unless the history has the records of all tables that its log entry has changed:
//
//	log index   change
//	50          a restore replaces the table "aliases", and drops the table "old"
//	51 to 80    other tables are dropped, and displace "old"
//	81          a put changes "aliases"
//
// Until index 81, the restore is the newest change of an existing table, and must remain undoable. So "old" stays until then.

import (
	"cmp"
	"slices"
)

// limitDroppedLocked forgets the displaced tables, unless the undo of the newest change of an existing table needs their records.
func (h *History) limitDroppedLocked() {
	displaced := h.displacedTablesLocked(h.maxDropped)
	if len(displaced) == 0 {
		return
	}
	undoableIndexes := h.newestIndexesOfExistingTablesLocked()
	isNeededForUndo := func(r Record) bool { return undoableIndexes[r.Index] }
	toRemove := victims{}
	for _, table := range displaced {
		if !slices.ContainsFunc(table.records, isNeededForUndo) {
			drop := table.lastRecord()
			toRemove.markRecordsAt(table, drop.Index) // Removing the drop also removes the earlier records of the table.
		}
	}
	h.removeLocked(toRemove)
}

// displacedTablesLocked returns the dropped tables after which more than maxBytes were dropped. Tables that were dropped by the same log
// entry do not displace each other.
func (h *History) displacedTablesLocked(maxBytes int64) []*tableHistory {
	var dropped []*tableHistory
	for _, table := range h.tables {
		if table.isDropped() {
			dropped = append(dropped, table)
		}
	}
	newestFirst := func(a, b *tableHistory) int { return cmp.Compare(b.lastRecord().Index, a.lastRecord().Index) }
	slices.SortFunc(dropped, newestFirst)

	var keptBytes int64
	var lastKeptIndex uint64
	for i, table := range dropped {
		drop := table.lastRecord()
		if keptBytes > maxBytes && drop.Index != lastKeptIndex {
			return dropped[i:]
		}
		keptBytes += drop.size()
		lastKeptIndex = drop.Index
	}
	return nil
}

// newestIndexesOfExistingTablesLocked returns a set with one log index for each existing table: the index that has last changed or created
// the table.
func (h *History) newestIndexesOfExistingTablesLocked() map[uint64]bool {
	changesOrCreates := func(r *Record) bool { return r.isUndoable() || r.kind() == tableCreated }
	indexes := map[uint64]bool{}
	for _, table := range h.tables {
		if !table.isDropped() {
			indexes[lastIndex(table.records, changesOrCreates)] = true
		}
	}
	return indexes
}

// isDropped reports whether the table was dropped, and no other table has taken its name.
func (t *tableHistory) isDropped() bool {
	return t.lastRecord().kind() == tableDropped
}

func (t *tableHistory) lastRecord() *Record {
	return &t.records[len(t.records)-1]
}
