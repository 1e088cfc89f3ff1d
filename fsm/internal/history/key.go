package history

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
	found := KeyHistory{Events: []Record{}, Begin: begin}
	now, _ := s.Table(name)
	current := now.Item(key)
	item := current // as of the record at hand, if that is rebuildable
	differed := false
	for _, r := range slices.Backward(records) {
		if r.Whole {
			r.Change = diff.NewChange(key, r.Before.Item(key), item)
		} else if !bytes.Equal(r.Key, key) {
			continue
		}
		item = r.OldItem()
		changed := !r.IsEmpty()
		if r.Whole && !(changed && r.rebuildable) {
			differed = differed || !r.OldItem().Equal(current)
			continue
		}
		found.Events = append(found.Events, r)
		if changed && found.Newest == nil {
			found.Newest = new(r)
			found.Superseded = r.superseded || differed || !r.NewItem().Equal(current)
		}
	}
	slices.Reverse(found.Events)
	return found
}
