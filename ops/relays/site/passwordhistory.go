package site

// This file moves the mark of a table of passwords along with the table. The rules use only the history, so every node draws the same
// conclusions from a change, whichever node has received it.

import (
	"slices"

	"postraft/fsm"
	"postraft/ops/postfix/catalog"
)

// followHistory updates the mark of a name with the changes that are newer than the mark.
func (m passwordMarks) followHistory(history *fsm.History, state *fsm.State, table string) {
	records, _ := history.Records(state, table)
	for i := range records {
		record := &records[i]
		if !record.Whole {
			continue
		}
		mark := m[table]
		if record.Index <= max(mark.HeldAt, mark.DroppedAt) {
			continue
		}
		switch {
		case mark.IsInForce() && record.Dropped:
			m.merge(table, catalog.PasswordMark{DroppedAt: record.Index})
			if newName, isRenamed := findRenamed(history, state, record.Index); isRenamed {
				m.merge(newName, catalog.PasswordMark{Parameters: mark.Parameters, HeldAt: record.Index})
				m.followHistory(history, state, newName)
			}
		case !mark.IsInForce() && restoresDroppedTable(record):
			m.merge(table, catalog.PasswordMark{HeldAt: record.Index})
		case !mark.IsInForce() && record.Dropped:
			// A rename takes the whole history of the name along, including the passwords of its previous table.
			if newName, isRenamed := findRenamed(history, state, record.Index); isRenamed {
				m.merge(newName, catalog.PasswordMark{Parameters: mark.Parameters, DroppedAt: mark.DroppedAt})
			}
		}
	}
}

// findRenamed returns the name that has the history of the table which was renamed at a raft index. The history moves with its table, so
// that is the last name of a table that was renamed repeatedly.
func findRenamed(history *fsm.History, state *fsm.State, index uint64) (name string, isRenamed bool) {
	isArrival := func(record fsm.Record) bool {
		return record.Index == index && record.Way == fsm.WayRename && !record.Dropped
	}
	for _, name := range history.Names() {
		records, _ := history.Records(state, name)
		if slices.ContainsFunc(records, isArrival) {
			return name, true
		}
	}
	return "", false
}

// restoresDroppedTable reports whether the record of a whole table has created it from an earlier version.
func restoresDroppedTable(record *fsm.Record) bool {
	isCreation := record.Before == nil && !record.Dropped
	return isCreation && slices.Contains([]fsm.Way{fsm.WayRestore, fsm.WaySnapshot, fsm.WayUndo}, record.Way)
}
