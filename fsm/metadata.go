package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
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

// splitDeadlineKey is the inverse of deadlineKey.
func splitDeadlineKey(deadline []byte) (key []byte, expires time.Time) {
	return deadline[8:], time.Unix(int64(binary.BigEndian.Uint64(deadline)), 0)
}

// decodeStored decodes an item that has been verified on its way into the state machine.
func decodeStored(encoded []byte) dict.Item {
	item, _ := dict.DecodeItem(encoded)
	return item
}

// newMetadata indexes the stored items of a table. It returns nil if there are none, and fails if they do not suit the table.
func newMetadata(t *Table, items *packed.Table) (*metadata, error) {
	if items.Len() == 0 {
		return nil, nil
	}
	m := &metadata{items: items}
	if t.Type == dict.TypeCIDR {
		m.networks = &networkIndex{}
	}
	deadlines := (&packed.Table{}).Edit()
	for key, encoded := range items.After(nil) {
		item, err := decodeItemFor(t.Type, key, encoded)
		if err != nil {
			return nil, err
		}
		if _, found := t.Get(key); item.IsPlain() || !found && m.networks == nil {
			return nil, fmt.Errorf("a note or an expiry belongs to no entry: %w", dict.ErrBadSource)
		}
		if item.IsTemporary() {
			deadlines.Put(deadlineKey(key, item.Expires), nil)
		}
		m.networks.count(key, item, 1)
	}
	m.deadlines = deadlines.Table()
	return m, nil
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
		return dict.Item{}, fmt.Errorf("a %s table cannot hold this entry: %w", typ, dict.ErrBadSource)
	}
	return item, nil
}

// storedItems returns metadata.items, which is empty if the table has no metadata. t may be nil.
func (t *Table) storedItems() *packed.Table {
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
		for key, encoded := range t.storedItems().After(nil) {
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
		for key, encoded := range t.storedItems().Search(after, wanted) {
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

// Permanent returns the entries as they will be once all temporary items have expired. That is what an import replaces. It takes
// time in proportion to the number of those items, or to the size of a cidr table that has single networks.
func (t *Table) Permanent() *packed.Table {
	if t.meta != nil && t.meta.networks != nil {
		return t.linesWith(t.rankedRules(false))
	}
	if t.TemporaryLen() == 0 {
		return t.Table
	}
	entries := t.Edit()
	var removed [][]byte // Deleting keys together rewrites each leaf only once.
	for key, item := range t.TemporaryItems() {
		if item.Permanent.Value == nil {
			removed = append(removed, bytes.Clone(key))
		} else {
			entries.Put(key, item.Permanent.Value)
		}
	}
	slices.SortFunc(removed, bytes.Compare)
	entries.DeleteAll(removed)
	return entries.Table()
}

// Reimported returns the table with other permanent entries. Temporary items stay, and so do the notes of the keys that remain.
// A cidr table keeps only its temporary networks, because the new text takes the place of all other rules.
func (t *Table) Reimported(permanent *packed.Table) *Table {
	next := newTable(permanent, t.Type, t.Version, t.Settings)
	if t.meta == nil {
		return next
	}
	next.meta = t.meta
	e := next.EditItems()
	for key, encoded := range t.meta.items.All() {
		item := decodeStored(encoded)
		value, _ := permanent.Get(key)
		isUnaffected := !item.IsTemporary() && value != nil
		if !isUnaffected {
			e.Set(key, t.completeItem(key, encoded).WithPermanent(value))
		}
	}
	return e.Table()
}
