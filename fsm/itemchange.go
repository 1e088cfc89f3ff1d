package fsm

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
)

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

// CountRemoved returns how many permanent entries of t are missing in next, and how many t has. Lines of a pattern table have no
// fixed keys. There it returns how many rules next has less than t, and how many rules t has.
func (t *Table) CountRemoved(next *packed.Table) (removed, entries int) {
	permanent := t.Permanent()
	if dict.IsPattern(t.Type) {
		entries = pattern.Count(permanent.All())
		return max(0, entries-pattern.Count(next.All())), entries
	}
	for c := range Diff(permanent, next) {
		if c.New == nil {
			removed++
		}
	}
	return removed, permanent.Len()
}
