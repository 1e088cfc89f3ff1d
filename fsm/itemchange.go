package fsm

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/fsm/packed"
)

// An ItemChange is the difference between two items of one key.
type ItemChange struct {
	Old, New dict.Item
}

// NewChange returns the Change between two items. It shares their memory.
func NewChange(key []byte, before, after dict.Item) Change {
	change := Change{Key: key, Old: before.Current().Value, New: after.Current().Value}
	if !before.IsPlain() || !after.IsPlain() {
		change.Items = &ItemChange{Old: before, New: after}
	}
	return change
}

// OldItem returns the item before the change.
func (c Change) OldItem() dict.Item {
	if c.Items == nil {
		return dict.PlainItem(c.Old)
	}
	return c.Items.Old
}

// NewItem returns the item after the change.
func (c Change) NewItem() dict.Item {
	if c.Items == nil {
		return dict.PlainItem(c.New)
	}
	return c.Items.New
}

// IsEmpty reports whether the change leaves the item as it is.
func (c Change) IsEmpty() bool {
	if c.Items == nil {
		return sameValue(c.Old, c.New)
	}
	return c.Items.Old.Equal(c.Items.New)
}

// ByLayer splits each change into that of the permanent value and that of the temporary one, and yields those that are not empty.
// A change without Items is yielded as it is.
func ByLayer(changes iter.Seq[Change]) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for change := range changes {
			if change.Items == nil {
				if !yield(change) {
					return
				}
				continue
			}
			before, after := change.Items.Old, change.Items.New
			permanent := NewChange(change.Key, before.WithoutTemporary(), after.WithoutTemporary())
			if !permanent.IsEmpty() && !yield(permanent) {
				return
			}
			temporary := NewChange(change.Key, before.WithPermanent(nil), after.WithPermanent(nil))
			if !temporary.IsEmpty() && !yield(temporary) {
				return
			}
		}
	}
}

// DiffItems is Diff for whole tables, so it also yields the changes of notes, expiries and hidden values. A table may be nil.
func DiffItems(from, to *Table) iter.Seq[Change] {
	entries := Diff(entriesOf(from), entriesOf(to))
	if !from.HasMetadata() && !to.HasMetadata() {
		return entries
	}
	return func(yield func(Change) bool) {
		yieldKey := func(key []byte) bool {
			return yield(NewChange(key, from.Item(key), to.Item(key)))
		}
		nextStored, stop := iter.Pull(Diff(from.storedItems(), to.storedItems()))
		defer stop()

		stored, hasStored := nextStored()
		for entry := range entries {
			for hasStored && bytes.Compare(stored.Key, entry.Key) <= 0 {
				if !bytes.Equal(stored.Key, entry.Key) && !yieldKey(stored.Key) {
					return
				}
				stored, hasStored = nextStored()
			}
			if !yieldKey(entry.Key) {
				return
			}
		}
		for hasStored && yieldKey(stored.Key) {
			stored, hasStored = nextStored()
		}
	}
}

// DiffMetadata yields the changes of those keys whose note, temporary value or rank differs, sorted by key. For a cidr table, these are
// the changes of its single networks. A table may be nil.
func DiffMetadata(from, to *Table) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for stored := range Diff(from.storedItems(), to.storedItems()) {
			if !yield(NewChange(stored.Key, from.Item(stored.Key), to.Item(stored.Key))) {
				return
			}
		}
	}
}

func entriesOf(t *Table) *packed.Table {
	if t == nil {
		return nil
	}
	return t.Table
}
