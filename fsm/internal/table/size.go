package table

import (
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// Estimated memory of a table and of an entry, in bytes, besides keys and values. Measured with a million entries:
// short entries written in random order take up to 17 bytes more than their keys and values. Addresses in order take
// less than these, because they share beginnings and ends.
const (
	tableOverhead = 512
	entryOverhead = 16
)

// Entries are those of a packed.Table or a packed.Assembler.
type Entries interface {
	Len() int
	Bytes() int64
}

// EntriesSize estimates the memory of some entries, in bytes.
func EntriesSize(entries Entries) int64 { return entries.Bytes() + int64(entries.Len())*entryOverhead }

// EntrySize estimates the memory of one entry, in bytes.
func EntrySize(key, value []byte) int64 { return int64(len(key)+len(value)) + entryOverhead }

// SizeOf returns the Size of a table with this type and these entries, unless it is a cache.
func SizeOf(typ string, entries *packed.Table) int64 {
	return tableOverhead + EntriesSize(entries) + rulesSize(typ, entries)
}

func rulesSize(typ string, entries *packed.Table) int64 {
	return pattern.Footprint(typ, entries.Len(), entries.Bytes())
}

// Size estimates the memory of a table with its compiled rules, in bytes. It is 0 if t is nil.
func (t *Table) Size() int64 {
	if t == nil {
		return 0
	}
	return StoredSize(t) + rulesSize(t.Type, t.Table)
}

// MergeSize estimates the memory that DraftMerge takes besides t and over, in bytes. It is 0 if t is nil or empty.
func (t *Table) MergeSize(over *packed.Table) int64 {
	if t == nil || t.Len() == 0 {
		return 0
	}
	copied := t.Size()
	if diff.IsSmallMerge(t.Table, over) {
		copied = min(copied, int64(over.Len())*t.EditBytes())
	}
	return copied + over.Bytes()
}

// StoredSize returns the size of a table without its compiled rules. It is 0 if t is nil.
func StoredSize(t *Table) int64 {
	if t == nil {
		return 0
	}
	size := tableOverhead + EntriesSize(t.Table)
	if t.order != nil {
		size += 2 * EntriesSize(t.order.Numbers()) // The order also has the inverse of that table.
	}
	if t.meta != nil {
		size += EntriesSize(t.meta.items) + EntriesSize(t.meta.deadlines)
	}
	return size
}

// RetainedSize estimates how much of t's memory an import keeps at most: the metadata and the temporary values. t may be nil.
func RetainedSize(t *Table) int64 {
	if !t.HasMetadata() {
		return 0
	}
	size := EntriesSize(t.meta.items) + EntriesSize(t.meta.deadlines)
	for key, item := range t.TemporaryItems() {
		size += EntrySize(key, item.Temporary.Value)
	}
	return size
}

// ItemsGrowth estimates by how many bytes t grows when staged items replace its own. Both may be nil.
func ItemsGrowth(t *Table, items *packed.Table) (growth int64) {
	if items == nil {
		return 0
	}
	for key, encoded := range items.After(nil) {
		growth += itemSize(key, decodeStored(encoded)) - itemSize(key, t.Item(key))
	}
	return growth
}

// itemSize estimates the memory of an item, which has an element in up to three packed tables.
func itemSize(key []byte, item dict.Item) int64 {
	if item.Current().Value == nil {
		return 0
	}
	size := EntrySize(key, item.Current().Value)
	if !item.IsPlain() {
		size += EntrySize(key, item.EncodeMetadata())
	}
	if item.IsTemporary() {
		size += EntrySize(deadlineKey(key, item.Expires), nil)
	}
	return size
}
