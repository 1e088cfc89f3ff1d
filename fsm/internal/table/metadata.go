package table

import (
	"encoding/binary"
	"iter"
	"time"

	"postraft/dict"
	"postraft/fsm/packed"
)

// metadata holds the items of a table that are not plain: those with a note or a temporary value, and the single networks of
// a cidr table. It is immutable.
//
// The entries of a table always have the current values, so a lookup never reads the metadata of a hash table. A table whose
// items are all plain has no metadata at all.
type metadata struct {
	// items has the result of dict.Item.EncodeMetadata by key. If networks is set, it has that of dict.Item.Encode.
	items *packed.Table

	// The remaining fields follow from items.
	deadlines *packed.Table // has a deadlineKey for each temporary item
	networks  *networkIndex // nil unless the table is a cidr table
}

// deadlineKey returns a key that sorts by the time of expiry.
func deadlineKey(key []byte, expires time.Time) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(expires.Unix())), key...)
}

func splitDeadlineKey(deadline []byte) (key []byte, expires time.Time) {
	return deadline[8:], time.Unix(int64(binary.BigEndian.Uint64(deadline)), 0)
}

// decodeStored decodes an item that has been verified on its way into the state machine.
func decodeStored(encoded []byte) dict.Item {
	item, _ := dict.DecodeItem(encoded)
	return item
}

// LoadMetadata gives a new table the items that Metadata has returned, and indexes them. It fails if they do not suit the table.
func LoadMetadata(t *Table, items *packed.Table) error {
	if items.Len() == 0 {
		return nil
	}
	m := &metadata{items: items}
	if t.Type == dict.TypeCIDR {
		m.networks = &networkIndex{}
	}
	deadlines := (&packed.Table{}).Edit()
	for key, encoded := range items.After(nil) {
		item, err := decodeItemFor(t.Type, key, encoded)
		if err != nil {
			return err
		}
		if _, found := t.Get(key); item.IsPlain() || !found && m.networks == nil {
			return dict.Invalidf("a note or an expiry belongs to no entry")
		}
		if item.IsTemporary() {
			deadlines.Put(deadlineKey(key, item.Expires), nil)
		}
		m.networks.count(key, item, 1)
	}
	m.deadlines = deadlines.Table()
	t.meta = m
	return nil
}

// CheckItems returns an error unless a table of the given type can hold staged items, which may be nil.
func CheckItems(typ string, items *packed.Table) error {
	if items == nil {
		return nil
	}
	for key, encoded := range items.After(nil) {
		if _, err := decodeItemFor(typ, key, encoded); err != nil {
			return err
		}
	}
	return nil
}

// decodeItemFor decodes an item from outside the state machine, and verifies that a table of the given type can hold it.
func decodeItemFor(typ string, key, encoded []byte) (dict.Item, error) {
	item, err := dict.DecodeItem(encoded)
	if err != nil {
		return dict.Item{}, err
	}
	for _, value := range [][]byte{item.Permanent.Value, item.Temporary.Value} {
		if err := dict.CheckEntry(key, value); err != nil {
			return dict.Item{}, err
		}
	}
	if typ == dict.TypeHash {
		return item, nil
	}
	if _, isNetwork := networkOfKey(key); typ != dict.TypeCIDR || !isNetwork {
		return dict.Item{}, dict.Invalidf("a %s table cannot hold this entry", typ)
	}
	return item, nil
}

// Metadata returns the items that are not plain, encoded as snapshots have them. It is empty if there are none. t may be nil.
func Metadata(t *Table) *packed.Table {
	if t == nil || t.meta == nil {
		return &packed.Table{}
	}
	return t.meta.items
}

// HasMetadata reports whether some item of the table is not plain. t may be nil.
func (t *Table) HasMetadata() bool {
	return t != nil && t.meta != nil
}

// Item returns what the table holds for a key. The key of a cidr table is a network, as pattern.AppendNetwork spells it. t may be nil.
func (t *Table) Item(key []byte) dict.Item {
	if t == nil {
		return dict.Item{}
	}
	if t.meta != nil {
		if encoded, found := t.meta.items.Get(key); found {
			return t.completeItem(key, encoded)
		}
	}
	value, _ := t.Get(key)
	return dict.PlainItem(value)
}

// completeItem returns the item for an element of metadata.items.
func (t *Table) completeItem(key, encoded []byte) dict.Item {
	item := decodeStored(encoded)
	if t.meta.networks != nil {
		return item
	}
	value, _ := t.Get(key)
	return item.WithValue(value)
}

// Expiry returns Item(key).Expires, but is faster for a table with few temporary items.
func (t *Table) Expiry(key []byte) time.Time {
	if t.TemporaryLen() == 0 {
		return time.Time{}
	}
	encoded, found := t.meta.items.Get(key)
	if !found {
		return time.Time{}
	}
	return decodeStored(encoded).Expires
}

// WithItems yields the item for each of some entries of the table.
func (t *Table) WithItems(entries iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, dict.Item] {
	return func(yield func([]byte, dict.Item) bool) {
		for key, value := range entries {
			item := dict.PlainItem(value)
			if t.meta != nil {
				item = t.Item(key)
			}
			if !yield(key, item) {
				return
			}
		}
	}
}

// AnnotatedItems yields the items that are not plain, in key order. A key is valid until the next one is yielded. t may be nil.
func (t *Table) AnnotatedItems() iter.Seq2[[]byte, dict.Item] {
	return func(yield func([]byte, dict.Item) bool) {
		for key, encoded := range Metadata(t).After(nil) {
			if !yield(key, t.completeItem(key, encoded)) {
				return
			}
		}
	}
}

// SearchMetadata is AnnotatedItems with the arguments of packed.Table.Search. For speed it does not look up the current values, so
// neither wanted nor the items have them.
func (t *Table) SearchMetadata(after []byte, wanted func(prefix, suffix, rest []byte) bool) iter.Seq2[[]byte, dict.Item] {
	return func(yield func([]byte, dict.Item) bool) {
		for key, encoded := range Metadata(t).Search(after, wanted) {
			if !yield(key, decodeStored(encoded)) {
				return
			}
		}
	}
}

// TemporaryItems yields the temporary items, the earliest expiry first. A key is valid until the next one is yielded.
func (t *Table) TemporaryItems() iter.Seq2[[]byte, dict.Item] {
	return func(yield func([]byte, dict.Item) bool) {
		if t.meta == nil {
			return
		}
		for deadline := range t.meta.deadlines.After(nil) {
			key, _ := splitDeadlineKey(deadline)
			if !yield(key, t.Item(key)) {
				return
			}
		}
	}
}

// TemporaryLen returns the number of temporary items.
func (t *Table) TemporaryLen() int {
	if t.meta == nil {
		return 0
	}
	return t.meta.deadlines.Len()
}

// HasExpired reports whether a temporary item is due at the given time.
func (t *Table) HasExpired(now time.Time) bool {
	if t.TemporaryLen() == 0 {
		return false
	}
	first, _, _ := t.meta.deadlines.Next(nil)
	_, expires := splitDeadlineKey(first)
	return !expires.After(now)
}
