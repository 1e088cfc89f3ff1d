package history

// This file limits the memory that dropped tables take.
//
// The record of a drop holds the whole table, so that it can be restored. That record is the newest change of its table, which the other
// limits spare. A script that imports list-0101, list-0102 and so on, and drops each after a day, would therefore fill the memory.
//
// So the history forgets a dropped table once the tables that were dropped after it exceed limits.maxDropped. With a limit of 64 MiB and
// tables of 10 MB, the last seven remain. The latest drop can always be undone, however large it was.

import (
	"cmp"
	"slices"
)

// limitDroppedLocked forgets the tables that later drops have displaced. It spares a table that has a part of the newest change of an
// existing table, such as a restore that has replaced one table and dropped another. An undo is refused unless it finds all parts.
func (h *History) limitDroppedLocked() {
	displaced := h.displacedTablesLocked()
	if len(displaced) == 0 {
		return
	}
	isNewest := h.newestChangesOfExistingTablesLocked()
	evicted := victims{}
	for _, t := range displaced {
		isNeeded := slices.ContainsFunc(t.records, func(r Record) bool { return isNewest[r.Index] })
		if !isNeeded {
			evicted.addEntry(t, t.lastRecord().Index) // The earlier records of a table are removed together with its drop.
		}
	}
	h.removeLocked(evicted)
}

// displacedTablesLocked returns the dropped tables after which more than maxDropped bytes were dropped. The tables that one log entry has
// dropped do not displace each other.
func (h *History) displacedTablesLocked() []*tableHistory {
	var dropped []*tableHistory
	for _, t := range h.tables {
		if t.isDropped() {
			dropped = append(dropped, t)
		}
	}
	newestFirst := func(a, b *tableHistory) int { return cmp.Compare(b.lastRecord().Index, a.lastRecord().Index) }
	slices.SortFunc(dropped, newestFirst)

	var size int64
	var previousIndex uint64
	for i, t := range dropped {
		drop := t.lastRecord()
		if size > h.maxDropped && drop.Index != previousIndex {
			return dropped[i:]
		}
		size += drop.size()
		previousIndex = drop.Index
	}
	return nil
}

// newestChangesOfExistingTablesLocked returns the set of the log entries that have last changed or created a table that still exists.
func (h *History) newestChangesOfExistingTablesLocked() map[uint64]bool {
	changesOrCreates := func(r *Record) bool { return r.isUndoable() || r.kind() == tableCreated }
	indexes := map[uint64]bool{}
	for _, t := range h.tables {
		if !t.isDropped() {
			indexes[lastIndex(t.records, changesOrCreates)] = true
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
