package history

// This file extracts the history of one key from the records of its table.
//
// A record describes either a write of one key, or a change of the whole table, such as an import. The second kind holds only the table as
// it was before. So the records are read from the newest to the oldest, while tracking the value that the key had after each.

import (
	"bytes"
	"slices"

	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/state"
)

// A KeyHistory is what a History knows about one key of a table.
type KeyHistory struct {
	// Events are the writes of the key, oldest first. Those that were part of a change of the whole table have Whole and a Change.
	Events []Record

	// Begin is the index after which Events is complete.
	Begin uint64

	// Newest is the newest of the Events that has changed the entry, nil if none has.
	Newest *Record

	// Superseded reports whether the entry may have changed after Newest, in changes that were evicted.
	Superseded bool
}

// Key returns the history of one key up to the State s.
func (h *History) Key(s *state.State, name string, key []byte) KeyHistory {
	records, begin := h.Records(s, name)
	table, _ := s.Table(name)
	current := table.Item(key)

	found := KeyHistory{Events: []Record{}, Begin: begin}
	after := current          // the item after the record at hand
	hasUnknownChange := false // a newer record shows that the item has changed, but not when
	for _, record := range slices.Backward(records) {
		if record.Whole {
			record.Change = diff.NewChange(key, record.Before.Item(key), after)
		} else if !bytes.Equal(record.Key, key) {
			continue
		}
		after = record.OldItem()

		if !isEventOfKey(&record) {
			hasUnknownChange = hasUnknownChange || !record.OldItem().Equal(current)
			continue
		}
		found.Events = append(found.Events, record)
		if found.Newest == nil && !record.IsEmpty() {
			found.Newest = new(record)
			found.Superseded = record.superseded || hasUnknownChange || !record.NewItem().Equal(current)
		}
	}
	slices.Reverse(found.Events)
	return found
}

// isEventOfKey reports whether a record belongs in the history of the key in its Change. A write of the key always does. A change of the
// whole table does only if it has certainly changed the key. That is uncertain if newer records were evicted, because the table that
// the change has left can then no longer be rebuilt.
func isEventOfKey(record *Record) bool {
	return !record.Whole || record.rebuildable && !record.IsEmpty()
}
