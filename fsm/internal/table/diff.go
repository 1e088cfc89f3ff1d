package table

import (
	"bytes"
	"iter"

	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// DiffItems is diff.Entries for whole tables, so it also yields the changes of notes, expiries and hidden values. A table may be nil.
func DiffItems(from, to *Table) iter.Seq[diff.Change] {
	entries := diff.Entries(entriesOf(from), entriesOf(to))
	if !from.HasMetadata() && !to.HasMetadata() {
		return entries
	}
	return func(yield func(diff.Change) bool) {
		yieldKey := func(key []byte) bool {
			return yield(diff.NewChange(key, from.Item(key), to.Item(key)))
		}
		nextStored, stop := iter.Pull(diff.Entries(Metadata(from), Metadata(to)))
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
func DiffMetadata(from, to *Table) iter.Seq[diff.Change] {
	return func(yield func(diff.Change) bool) {
		for stored := range diff.Entries(Metadata(from), Metadata(to)) {
			if !yield(diff.NewChange(stored.Key, from.Item(stored.Key), to.Item(stored.Key))) {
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
