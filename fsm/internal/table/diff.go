package table

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// DiffItems is diff.Entries for whole tables, so it also yields the changes of notes, expiries and hidden values. A table may be nil.
func DiffItems(from, to *Table) iter.Seq[diff.Change] {
	entries := diff.Entries(entriesOf(from), entriesOf(to))
	if !from.HasMetadata() && !to.HasMetadata() {
		return entries
	}
	isDense := hasDenseMetadata(from) || hasDenseMetadata(to)
	isEqual := from != nil && to != nil && from.Digest() == to.Digest() && Metadata(from).Digest() == Metadata(to).Digest()
	if isHash(from) && isHash(to) && isDense && !isEqual {
		return diffRows(from, to, row.changeTo)
	}
	return withStoredChanges(from, to, entries)
}

// DiffForCounting yields the same keys and values as DiffItems, but may leave out the notes, whose decoding takes most of the time. Old
// and New are then equal where only the note differs. Neither table may be nil.
func DiffForCounting(from, to *Table) iter.Seq[diff.Change] {
	if canSkipDecoding(from, to) {
		return diffRows(from, to, row.valueChangeTo)
	}
	return DiffItems(from, to)
}

// An EncodedChange is the change of one key as a command has it. Its key and its item are valid until the next one is yielded.
type EncodedChange struct {
	Key   []byte
	Item  []byte // the result of dict.Item.Encode; nil if writing the bare value gives the key its new item
	Value []byte // that bare value; nil deletes the key
}

// DiffForSending yields the changes of DiffItems without decoding their notes. Neither table may be nil. ok is false if the tables do not
// allow that, or if it would not be faster.
func DiffForSending(from, to *Table) (changes iter.Seq[EncodedChange], ok bool) {
	if !canSkipDecoding(from, to) {
		return nil, false
	}
	var item []byte
	encode := func(before, after row) EncodedChange {
		if after.value == nil || bytes.Equal(before.metadata, after.metadata) {
			return EncodedChange{Key: after.key, Value: after.value}
		}
		item = dict.AppendItem(item[:0], after.metadata, after.value)
		return EncodedChange{Key: after.key, Item: item}
	}
	return diffRows(from, to, encode), true
}

// canSkipDecoding reports whether two hash tables with different entries have many notes, and no other metadata.
func canSkipDecoding(from, to *Table) bool {
	hasOnlyNotes := isHash(from) && isHash(to) && from.TemporaryLen()+to.TemporaryLen() == 0
	return hasOnlyNotes && hasDenseMetadata(to) && from.Digest() != to.Digest()
}

// isHash reports whether a table is a hash table, or is nil and so counts as an empty one.
func isHash(t *Table) bool {
	return t == nil || t.Type == dict.TypeHash
}

// hasDenseMetadata reports whether reading all entries of a table is faster than looking up those with metadata. t may be nil.
func hasDenseMetadata(t *Table) bool {
	return t.HasMetadata() && t.meta.items.Len() > t.Len()/8
}

// withStoredChanges yields the changes of whole items, for the keys of some changed entries and for those whose metadata differs.
func withStoredChanges(from, to *Table, entries iter.Seq[diff.Change]) iter.Seq[diff.Change] {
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
	return withStoredChanges(from, to, replacedTemporaries(from, to))
}

// replacedTemporaries yields the changed entries that are temporary in both tables. The metadata does not show those changes, because
// the current value of an item is stored only in its entry.
func replacedTemporaries(from, to *Table) iter.Seq[diff.Change] {
	return func(yield func(diff.Change) bool) {
		if !from.HasMetadata() || !to.HasMetadata() || from.TemporaryLen() == 0 || to.TemporaryLen() == 0 {
			return
		}
		for entry := range diff.Entries(from.Table, to.Table) {
			isTemporary := from.Item(entry.Key).IsTemporary() && to.Item(entry.Key).IsTemporary()
			if isTemporary && !yield(entry) {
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
