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
// Small tables are "spared": the smallest displaced tables stay, as many as fit into maxSpared bytes. Forgetting them would free almost
// nothing, and a table of aliases that a person has dropped by mistake should outlast a week of that script's lists. A spared table keeps
// only the record of its drop, so that its earlier changes do not compete with those of existing tables. It remains displaced
// even if the later drops are evicted or reverted, so it never takes room that another change needs.
//
// There is a second exception, because an undo is refused unless the history has the records of all tables that its log entry has changed:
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

// A drop is a log entry that has dropped tables. It is spared or forgotten as a whole, as it is undone as a whole.
type drop struct {
	index  uint64
	tables []*tableHistory
	size   int64 // bytes of the whole log entry, because a dropped table also protects the entry's records in other tables
}

// keepSmallestDropsLocked spares as many drops as fit into room bytes, and forgets the tables of the others. drops must be sorted by size.
func (h *History) keepSmallestDropsLocked(drops []drop, room int64) {
	toRemove := victims{}
	for _, d := range drops {
		room -= d.size
		for _, table := range d.tables {
			if room >= 0 {
				table.completeSince = max(table.completeSince, d.index) // See isSpared.
				toRemove.markRecordsBefore(table, d.index)
			} else {
				toRemove.markRecordsAt(table, d.index) // Removing the drop also removes the earlier records of the table.
			}
		}
	}
	h.removeLocked(toRemove)
}

// roomForDropsLocked returns how many bytes the other protected changes leave for some drops. It is negative if they exceed the limit
// on their own.
func (h *History) roomForDropsLocked(drops []drop) int64 {
	others := h.usage[classProtected]
	for _, d := range drops {
		others -= d.size
	}
	return h.maxProtected() - others
}

// limitDroppedLocked forgets the displaced tables, apart from the two exceptions.
func (h *History) limitDroppedLocked() {
	h.keepSmallestDropsLocked(h.displacedDropsLocked(), h.maxSpared)
}

// displacedDropsLocked returns the drops of the displaced tables, the smallest first, and the newest of equal ones. It omits the tables
// that the undo of the newest change of an existing table needs.
func (h *History) displacedDropsLocked() []drop {
	displaced := h.displacedTablesLocked()
	if len(displaced) == 0 {
		return nil
	}
	undoableIndexes := h.newestIndexesOfExistingTablesLocked()
	isNeededForUndo := func(r Record) bool { return undoableIndexes[r.Index] }
	tablesByIndex := map[uint64][]*tableHistory{}
	for _, table := range displaced {
		if !slices.ContainsFunc(table.records, isNeededForUndo) {
			index := table.lastRecord().Index
			tablesByIndex[index] = append(tablesByIndex[index], table)
		}
	}

	var drops []drop
	for index, tables := range tablesByIndex {
		drops = append(drops, drop{index: index, tables: tables, size: h.protectedSizeLocked(index)})
	}
	slices.SortFunc(drops, func(a, b drop) int {
		return cmp.Or(cmp.Compare(a.size, b.size), cmp.Compare(b.index, a.index))
	})
	return drops
}

// displacedTablesLocked returns the spared tables, and the other dropped tables after which over maxDropped bytes were dropped. Tables that
// were dropped by the same log entry do not displace each other.
func (h *History) displacedTablesLocked() []*tableHistory {
	var spared, dropped []*tableHistory
	for _, table := range h.tables {
		switch {
		case table.isSpared() && table.lastRecord().size() <= h.maxSpared:
			spared = append(spared, table)
		case table.isDropped():
			dropped = append(dropped, table)
		}
	}
	newestFirst := func(a, b *tableHistory) int { return cmp.Compare(b.lastRecord().Index, a.lastRecord().Index) }
	slices.SortFunc(dropped, newestFirst)

	var keptBytes int64
	var lastKeptIndex uint64
	for i, table := range dropped {
		record := table.lastRecord()
		if keptBytes > h.maxDropped && record.Index != lastKeptIndex {
			return slices.Concat(spared, dropped[i:])
		}
		keptBytes += record.size()
		lastKeptIndex = record.Index
	}
	return spared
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

// isSpared reports whether the table was displaced, and all that remains of it is its drop. A drop that is merely the oldest record left
// comes after completeSince, so snapshots need no flag for this.
func (t *tableHistory) isSpared() bool {
	return len(t.records) == 1 && t.isDropped() && t.completeSince == t.lastRecord().Index
}

func (t *tableHistory) lastRecord() *Record {
	return &t.records[len(t.records)-1]
}
