package table

import (
	"fmt"
	"iter"
	"time"

	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/writeorder"
	"postraft/fsm/packed"
)

// Order returns the order in which the entries of a cache were written, and nil for other tables.
func Order(t *Table) *writeorder.Order { return t.order }

// ContinueWriteOrder gives a new version of a table the order that its settings need. It continues that of the previous version, which
// may be nil. An import counts as a write only for the entries that it changes.
func ContinueWriteOrder(t, previous *Table) {
	switch {
	case !t.Settings.IsCache():
		t.order = nil
		return
	case previous == nil || previous.order == nil:
		t.order = writeorder.New(t.Table)
	case t.Table.Len() == 0:
		t.order = previous.order.Cleared()
	default:
		e := previous.order.Edit()
		for change := range diff.Entries(previous.Table, t.Table) {
			e.Record(change)
		}
		t.order = e.Order()
	}
	if t.Settings.ExpireAfter == 0 {
		t.order.Marks = nil
	}
}

// LoadOrder gives a new table the order from a snapshot. It fails as writeorder.Load does.
func LoadOrder(t *Table, numbers *packed.Table, counters writeorder.Counters) error {
	order, err := writeorder.Load(t.Table, numbers, counters)
	if err != nil {
		return fmt.Errorf("order of the entries: %w", err)
	}
	t.order = order
	return nil
}

// Overdue reports whether the table has entries to remove now, according to its clock.
func (t *Table) Overdue() bool {
	return t.order != nil && t.order.Overdue(t.Settings)
}

// Clock returns how much time has passed since expire-after was set, as far as Expire commands have told.
func (t *Table) Clock() time.Duration {
	if t.order == nil {
		return 0
	}
	return t.order.Clock
}

// Aged reports whether an entry would stay longer if it was written again with the same value. It is false for a table without
// expire-after, and for an entry that is as good as new.
func (t *Table) Aged(key []byte) bool {
	return t.order != nil && t.order.Aged(key)
}

// EvictionOrder yields the keys in the order in which max-entries would evict them. A key is valid until the next one is yielded.
func (t *Table) EvictionOrder() iter.Seq[[]byte] {
	if t.order != nil {
		return t.order.Oldest()
	}
	// A table that becomes a cache counts as written in the order of its keys.
	return func(yield func([]byte) bool) {
		for key := range t.After(nil) {
			if !yield(key) {
				return
			}
		}
	}
}
