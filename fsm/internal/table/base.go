package table

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm/internal/diff"
	"postraft/fsm/packed"
)

// maxEarlierBytes limits the earlier values in the base of a hash table, as EntriesSize counts them. All nodes must use the same number.
// A pattern table has no limit, because one deleted rule renumbers all later lines.
const maxEarlierBytes = 8 << 20

// The first byte of a key in Base.records says what the record holds. The rest is a key of the table.
const (
	stampRecord   = 'a' // an item whose value has the stamp and the digest of the file; basedelta.go has longer keys of this kind
	datedRecord   = 'd' // an item with the temporary value that the file has given the key
	earlierRecord = 'e' // an item with the permanent value that the key had, or an empty item if it had none
)

// A Base is the content of the file that was last applied to a table. The next apply compares with it, as git does with a merge base, to tell
// the edits of its file from those that others have made in the table. A Base is immutable.
//
// It is no second copy of the table. It has only the keys whose permanent value or note differs from the file, each with what the file had.
// For example, if the help desk adds the key "a" and deletes "b", the base says that "a" was absent and what the value of "b" was. It
// also lists the dated rows of the file, because the table does not show who has written a temporary value.
//
// Invariant: every write of the state machine updates the base, so Deployed gives the same permanent values until the next apply.
// If that would take more than maxEarlierBytes, the base becomes unknown, and then has no records.
type Base struct {
	records *packed.Table
	maxSize int64 // of records

	// fileDigest outlasts the records. Like the history, it then influences no command, and nodes do not compare it.
	fileDigest string
}

// A Deployment is what an apply stores in a Base.
type Deployment struct {
	Stamp      uint64 // the index of the state for which the apply was planned
	FileDigest string // empty if it is unknown

	File  *Table               // for the permanent values and notes of the file
	Dated map[string]dict.Item // the temporary values of the file, by key
	Table *Table               // as the apply leaves it, with the changes of others that it keeps

	Deltas []BaseDelta // ascending by stamp; the base keeps as many of the last ones as fit
}

// NewBase returns the base of a deployment. It is known even if it exceeds its limit, until the table changes.
func NewBase(d Deployment) (*Base, error) {
	var builder packed.Builder
	stamp := append(binary.AppendUvarint(nil, d.Stamp), d.FileDigest...)
	builder.Add([]byte{stampRecord}, dict.PlainItem(stamp).Encode())
	for _, delta := range trimDeltas(d.Deltas, d.Table.Type) {
		delta.addTo(&builder)
	}
	for key, item := range sortedItems(d.Dated) {
		builder.Add(recordKey(datedRecord, key), item.WithPermanent(nil).Encode())
	}
	for change := range DiffItems(d.File, d.Table) {
		if inFile := change.OldItem().WithoutTemporary(); !inFile.Equal(change.NewItem().WithoutTemporary()) {
			builder.Add(recordKey(earlierRecord, change.Key), inFile.Encode())
		}
	}
	records, err := builder.Table()
	if err != nil {
		return nil, err
	}
	return baseOf(records), nil
}

func baseOf(records *packed.Table) *Base {
	base := &Base{records: records, maxSize: maxEarlierBytes}
	for key, value := range records.Prefix([]byte{datedRecord}) {
		base.maxSize += EntrySize(key, value)
	}
	_, base.fileDigest = base.readStamp()
	return base
}

// readStamp returns the two parts of the stamp record. Both are zero if the base is unknown, and stored data may lack the digest.
func (b *Base) readStamp() (stamp uint64, fileDigest string) {
	encoded, found := b.records.Get([]byte{stampRecord})
	if !found {
		return 0, ""
	}
	value := decodeStored(encoded).Permanent.Value
	stamp, length := binary.Uvarint(value)
	if length <= 0 {
		return 0, ""
	}
	return stamp, string(value[length:])
}

// unknownBase returns a base without records.
func unknownBase(fileDigest string) *Base {
	return &Base{records: &packed.Table{}, fileDigest: fileDigest}
}

// sortedItems yields some items in the order of their keys.
func sortedItems(items map[string]dict.Item) iter.Seq2[[]byte, dict.Item] {
	return func(yield func([]byte, dict.Item) bool) {
		for _, key := range slices.Sorted(maps.Keys(items)) {
			if !yield([]byte(key), items[key]) {
				return
			}
		}
	}
}

func recordKey(kind byte, key []byte) []byte {
	return append([]byte{kind}, key...)
}

// CheckBaseRecord returns an error unless an entry from a log or a snapshot can be a record of a Base.
func CheckBaseRecord(key, value []byte) error {
	if len(key) == 0 || !slices.Contains([]byte{stampRecord, datedRecord, earlierRecord}, key[0]) {
		return dict.Invalidf("the base of the last apply has an unknown record")
	}
	_, err := dict.DecodeItem(value)
	return err
}

// WithBase returns t with the base that has these verified records. Nil removes the base.
func WithBase(t *Table, records *packed.Table) *Table {
	next := *t
	next.base = nil
	if records != nil {
		next.base = baseOf(records)
	}
	return &next
}

// WithUnknownBase returns t with a base of which only the digest of its file is left.
func WithUnknownBase(t *Table, fileDigest string) *Table {
	next := *t
	next.base = unknownBase(fileDigest)
	return &next
}

// Base returns the base of the table, or nil if no apply has stored one. t may be nil.
func (t *Table) Base() *Base {
	if t == nil {
		return nil
	}
	return t.base
}

// Records returns the base as stages and snapshots have it.
func (b *Base) Records() *packed.Table { return b.records }

// IsKnown reports whether the base exists, and has not outgrown its limit. b may be nil.
func (b *Base) IsKnown() bool { return b != nil && b.records.Len() > 0 }

// ExceedsLimit reports whether the next change of a hash table would make its base unknown.
func (b *Base) ExceedsLimit() bool { return EntriesSize(b.records) > b.maxSize }

// Stamp returns Deployment.Stamp, or 0 if the base is unknown.
func (b *Base) Stamp() uint64 {
	stamp, _ := b.readStamp()
	return stamp
}

// FileDigest returns Deployment.FileDigest, even if the base has become unknown. It is empty if b is nil.
func (b *Base) FileDigest() string {
	if b == nil {
		return ""
	}
	return b.fileDigest
}

// Signature returns a text that changes with the base, and so with the first change of each value or note. It is empty if b is nil.
func (b *Base) Signature() string {
	if b == nil {
		return ""
	}
	return b.records.Digest().String()
}

// Equal reports whether two bases are known, and differ at most in their stamps, digests and deltas. Either may be nil.
func (b *Base) Equal(other *Base) bool {
	if !b.IsKnown() || !other.IsKnown() {
		return false
	}
	for change := range diff.Entries(b.records, other.records) {
		if change.Key[0] != stampRecord {
			return false
		}
	}
	return true
}

// items yields the records of one kind by the key of the table, in ascending order.
func (b *Base) items(kind byte) iter.Seq2[[]byte, dict.Item] {
	return func(yield func([]byte, dict.Item) bool) {
		for key, encoded := range b.records.Prefix([]byte{kind}) {
			if !yield(key[1:], decodeStored(encoded)) {
				return
			}
		}
	}
}

// Dated yields the temporary values that the file had, including those that have ended since. A key is valid until the next one.
func (b *Base) Dated() iter.Seq2[[]byte, dict.Item] { return b.items(datedRecord) }

// Deployed returns the table with the permanent values and notes of its base, or nil if that is not known. The temporary values are the
// current ones.
func (t *Table) Deployed() *Table {
	if !t.base.IsKnown() {
		return nil
	}
	return t.withPermanentItems(t.base.items(earlierRecord))
}

// WithPermanentItems returns the table with other permanent values and notes for some keys. In a pattern table, the key of a line
// is its number.
func (t *Table) WithPermanentItems(items map[string]dict.Item) *Table {
	return t.withPermanentItems(sortedItems(items))
}

func (t *Table) withPermanentItems(items iter.Seq2[[]byte, dict.Item]) *Table {
	editor := WithVersion(t, t.Version).EditItems()
	for key, earlier := range items {
		_, isNetwork := networkOfKey(key)
		isLine := dict.IsPattern(t.Type) && !isNetwork
		if isLine {
			editor.setEntry(key, earlier.Permanent.Value)
			continue
		}
		item := editor.Item(key)
		item.Permanent = earlier.Permanent
		editor.Set(key, item)
	}
	return editor.Table()
}

// ContinueBase gives a table that replaces another the base of that one. previous may be nil.
func ContinueBase(t, previous *Table) {
	t.base = previous.Base()
	if !t.base.IsKnown() {
		return
	}
	if t.Type != previous.Type || t.Settings.NoUTF8 != previous.Settings.NoUTF8 {
		t.base = unknownBase(t.base.fileDigest) // The earlier keys cannot be compared with the new ones.
		return
	}
	t.base = t.base.after(t.Type, DiffItems(previous, t))
}

// after returns a known base as it is after some changes, which ascend by key, of a table of the given type.
func (b *Base) after(typ string, changes iter.Seq[diff.Change]) *Base {
	var firstChanged packed.Builder
	var changedBack [][]byte
	size := EntriesSize(b.records)
	for change := range changes {
		before := change.OldItem().WithoutTemporary()
		after := change.NewItem().WithoutTemporary()
		if before.Equal(after) {
			continue
		}
		key := recordKey(earlierRecord, change.Key)
		earlier, isRecorded := b.records.Get(key)
		if !isRecorded {
			earlier = before.Encode()
			firstChanged.Add(key, earlier)
			size += EntrySize(key, earlier)
		} else if decodeStored(earlier).Equal(after) {
			changedBack = append(changedBack, key)
			size -= EntrySize(key, earlier)
		}
		if size > b.maxSize && !dict.IsPattern(typ) {
			return unknownBase(b.fileDigest)
		}
	}

	added, _ := firstChanged.Table() // It cannot fail, because the keys ascend.
	records := diff.Merge(b.records, added).Edit()
	records.DeleteAll(changedBack)
	return &Base{records: records.Table(), maxSize: b.maxSize, fileDigest: b.fileDigest}
}
