package adoptedfile

// A three-way merge knows only the present table. That is not enough if one edit arrives twice, or if it was undone:
//
//	what happens to info@                  file   table   the merge alone would
//	mx1 merges a deployed edit             bob    bob
//	somebody undoes that                   bob    ann
//	the deployment reaches mx2 late        bob    ann     write bob again
//	somebody edits the line again on mx1   eve    ann     report a conflict
//
// An agent that dies between its commit and saving the merge base is in the position of mx2. This file answers both questions from the
// history of the table: whether the table has already had a value, and whether only an undo has taken a value away.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// A History lists changes of the permanent values of a table, by key and oldest first. The keys of a pattern table are its patterns.
type History map[string][]keyChange

type keyChange struct {
	index  uint64 // in the Raft log
	before value
	after  value
	isUndo bool
}

// ReadHistory returns the changes of a table after an index, and all its undos, as far as this node still knows them.
func ReadHistory(log *fsm.History, state *fsm.State, tableName string, since uint64) History {
	history := History{}
	table, exists := state.Table(tableName)
	if !exists {
		return history
	}
	records, _ := log.Records(state, tableName)
	var lastCompared uint64
	for _, record := range records {
		isUndo := record.Way == fsm.WayUndo
		if record.Index <= since && !isUndo {
			continue
		}
		change := keyChange{
			index:  record.Index,
			before: valueFromBytes(record.OldItem().Permanent.Value),
			after:  valueFromBytes(record.NewItem().Permanent.Value),
			isUndo: isUndo,
		}
		switch {
		case !record.Whole && change.before == change.after:
			// Only a note or a temporary value has changed.
		case !record.Whole && !dict.IsPattern(table.Type):
			history[string(record.Key)] = append(history[string(record.Key)], change)
		case record.Index != lastCompared:
			// The record is about the whole table or about a numbered line, so only the two versions show the keys.
			before, _ := log.At(state, tableName, record.Index-1)
			after, _ := log.At(state, tableName, record.Index)
			history.addDifferences(before, after, change)
			lastCompared = record.Index
		}
	}
	return history
}

// addDifferences adds a change for each key in which two versions of a table differ. A version that is no longer known is nil.
func (h History) addDifferences(before, after *fsm.Table, change keyChange) {
	if before == nil || after == nil {
		return
	}
	for difference := range fsm.Diff(keysOf(before.Type, before.Permanent()), keysOf(after.Type, after.Permanent())) {
		change.before = valueFromBytes(difference.Old)
		change.after = valueFromBytes(difference.New)
		h[string(difference.Key)] = append(h[string(difference.Key)], change)
	}
}

// lastWrite returns the index of the last change that has given a key its value in entries, or 0 if there is none.
func (h History) lastWrite(key string, entries *packed.Table) uint64 {
	wanted := valueOf(entries, key)
	for _, change := range slices.Backward(h[key]) {
		if change.after == wanted {
			return change.index
		}
	}
	return 0
}

// isUndone reports whether undos alone have led a key from its value in base to its value in table.
func (h History) isUndone(key string, base, table *packed.Table) bool {
	earlier := valueOf(table, key)
	for _, change := range slices.Backward(h[key]) {
		if !change.isUndo || change.after != earlier {
			return false
		}
		earlier = change.before
		if earlier == valueOf(base, key) {
			return true
		}
	}
	return false
}

func valueFromBytes(text []byte) value {
	return value{exists: text != nil, text: string(text)}
}
