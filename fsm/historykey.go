package fsm

import (
	"bytes"
	"slices"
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
func (h *History) Key(s *State, table string, key []byte) KeyHistory {
	records, begin := h.Records(s, table)
	found := KeyHistory{Events: []Record{}, Begin: begin}
	current := valueIn(s.tables[table], key)
	value := current // as of the record at hand, if that is rebuildable
	differed := false
	for _, r := range slices.Backward(records) {
		if r.Whole {
			r.Change = Change{Key: key, Old: valueIn(r.Before, key), New: value}
		} else if !bytes.Equal(r.Key, key) {
			continue
		}
		value = r.Old
		changed := !sameValue(r.Old, r.New)
		if r.Whole && !(changed && r.rebuildable) {
			differed = differed || !sameValue(r.Old, current)
			continue
		}
		found.Events = append(found.Events, r)
		if changed && found.Newest == nil {
			found.Newest = new(r)
			found.Superseded = r.superseded || differed || !sameValue(r.New, current)
		}
	}
	slices.Reverse(found.Events)
	return found
}

// valueIn returns the value of a key, or nil if there is no such key or no table. An empty value is not nil.
func valueIn(t *Table, key []byte) []byte {
	if t == nil {
		return nil
	}
	value, found := t.Get(key)
	if !found {
		return nil
	}
	return append([]byte{}, value...)
}

// sameValue compares two values. Nil stands for no entry, which differs from an empty value.
func sameValue(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
