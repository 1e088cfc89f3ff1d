package adoptedfile

// Before the agent merges an edited key, it asks two questions about the past of the table:
//
//   - Has the table already had the new value? Then the same edit has arrived before, perhaps from another relay.
//   - Have only undos changed the key? Then the table has no value of its own that the edit could overwrite.
//
// The state machine's fsm.History is ordered by Raft index, and stores a pattern table by line number. This file regroups it by key, and
// answers both questions.

import (
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// A KeyHistory lists the changes of each permanent value of a table, oldest first. The keys of a pattern table are its patterns.
type KeyHistory map[string][]keyChange

type keyChange struct {
	index  uint64 // in the Raft log
	before value
	after  value
	way    fsm.Way
	time   time.Time
}

// ReadKeyHistory returns the changes of a table after the Raft index since, and its undos of any age. It leaves out whatever this node's
// history no longer has, so a very old change is not recognized.
func ReadKeyHistory(log *fsm.History, state *fsm.State, tableName string, since uint64) KeyHistory {
	history := KeyHistory{}
	table, exists := state.Table(tableName)
	if !exists {
		return history
	}
	records, _ := log.Records(state, tableName)
	var diffedIndex uint64 // One log entry can have many records, but needs only one diff.
	for _, record := range records {
		change := keyChange{
			index:  record.Index,
			before: valueFromBytes(record.OldItem().Permanent.Value),
			after:  valueFromBytes(record.NewItem().Permanent.Value),
			way:    record.Way,
			time:   record.Time,
		}
		isAboutOneKey := !record.Whole // Otherwise the table was replaced as a whole.
		switch {
		case record.Index <= since && change.way != fsm.WayUndo:
			// The change is too old.
		case isAboutOneKey && change.before == change.after:
			// Only a note or a temporary value has changed.
		case isAboutOneKey && !dict.IsPattern(table.Type):
			history.add(record.Key, change)
		case record.Index != diffedIndex:
			// The record names no key, or only a line number. A diff of the two versions shows the keys.
			before, _ := log.At(state, tableName, record.Index-1)
			after, _ := log.At(state, tableName, record.Index)
			history.addDiff(before, after, change)
			diffedIndex = record.Index
		}
	}
	return history
}

func (h KeyHistory) add(key []byte, change keyChange) {
	h[string(key)] = append(h[string(key)], change)
}

// addDiff adds a copy of change for each key in which two versions of a table differ. It adds nothing if the history has lost a version,
// which is then nil.
func (h KeyHistory) addDiff(before, after *fsm.Table, change keyChange) {
	if before == nil || after == nil {
		return
	}
	valuesBefore := keysOf(before.Type, before.Permanent())
	valuesAfter := keysOf(after.Type, after.Permanent())
	for difference := range fsm.Diff(valuesBefore, valuesAfter) {
		change.before = valueFromBytes(difference.Old)
		change.after = valueFromBytes(difference.New)
		h.add(difference.Key, change)
	}
}

// lastWrite returns the last change that has given a key the wanted value. Its index is 0 if there is none.
func (h KeyHistory) lastWrite(key string, wanted value) keyChange {
	for _, change := range slices.Backward(h[key]) {
		if change.after == wanted {
			return change
		}
	}
	return keyChange{}
}

// isChangedOnlyByUndos reports whether an unbroken series of undos has changed a key from an old value to its current one.
func (h KeyHistory) isChangedOnlyByUndos(key string, old, current value) bool {
	expected := current
	for _, change := range slices.Backward(h[key]) {
		if change.way != fsm.WayUndo || change.after != expected {
			return false
		}
		if change.before == old {
			return true
		}
		expected = change.before
	}
	return false
}

func valueFromBytes(text []byte) value {
	return value{exists: text != nil, text: string(text)}
}
