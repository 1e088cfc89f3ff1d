package threeway

// This file finds the changes of one key among the records of its table.
//
// The history has a record for each put, but only one for a large import, which holds the previous version of the table. Listing the keys
// of such an import could take more memory than the table. So LaterChanges indexes only the records of single keys, and looks a key up in
// the versions before and after each replacement of the table.

import (
	"slices"
	"time"

	"postraft/fsm"
)

// LaterChanges are the changes of one table since a restore.
type LaterChanges struct {
	steps        []step           // oldest first
	edits        map[string][]int // by key: the positions in steps of the records of that key
	replacements []int            // the positions in steps of the records of the whole table
}

// A step is a record with the table before and after it. For the record of one key, both are the next stored version, which supplies the
// text of a cidr table.
type step struct {
	record        *fsm.Record
	before, after Version
}

// A History has the records from which LaterChanges are read.
type History struct {
	Records []fsm.Record // since the restore, oldest first; there may be gaps
	Current *fsm.Table

	// TableAt returns the table as it was after a log entry, as fsm.History.At does.
	TableAt func(index uint64) (table *fsm.Table, isKnown bool)
}

// bytesPerRecord estimates the memory that LaterChanges take for one record.
const bytesPerRecord = 150

// LaterChanges indexes the records of a history. It fails only if that takes too much memory.
func (r *Reader) LaterChanges(history History) (*LaterChanges, error) {
	if err := r.memory.Reserve(int64(len(history.Records)) * bytesPerRecord); err != nil {
		return nil, err
	}
	next, err := r.Version(history.Current)
	if err != nil {
		return nil, err
	}
	changes := &LaterChanges{steps: make([]step, len(history.Records)), edits: map[string][]int{}}
	for i := range slices.Backward(history.Records) {
		record := &history.Records[i]
		if !record.Whole {
			changes.steps[i] = step{record: record, before: next, after: next}
			changes.edits[string(record.Key)] = append(changes.edits[string(record.Key)], i)
			continue
		}
		next, err = r.Version(record.Before)
		if err != nil {
			return nil, err
		}
		table, isKnown := history.TableAt(record.Index)
		if !isKnown {
			continue
		}
		after, err := r.Version(table)
		if err != nil {
			return nil, err
		}
		changes.steps[i] = step{record: record, before: next, after: after}
		changes.replacements = append(changes.replacements, i)
	}
	return changes, nil
}

// Undo returns what the undo of the restore does to a key. The base item is the result of the restore.
func (c *LaterChanges) Undo(key []byte, items Items, now time.Time) Outcome {
	return undoRestore(items, c.of(key), now)
}

// of returns the changes of a key, oldest first.
func (c *LaterChanges) of(key []byte) []change {
	positions := slices.Concat(c.edits[string(key)], c.replacements)
	slices.Sort(positions)

	var changes []change
	for _, position := range positions {
		s := c.steps[position]
		isNetwork := s.after.text != nil
		if !s.record.Whole {
			before := s.before.withText(key, s.record.OldItem())
			after := s.after.withText(key, s.record.NewItem())
			changes = append(changes, change{record: s.record, before: before, after: after, isNetwork: isNetwork})
			continue
		}
		before := s.before.Item(key)
		after := s.after.Item(key)
		if !difference(before, after, s.record.Time).isEmpty() {
			changes = append(changes, change{record: s.record, before: before, after: after, isNetwork: isNetwork})
		}
	}
	return changes
}
