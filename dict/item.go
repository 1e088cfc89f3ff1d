package dict

import (
	"bytes"
	"encoding/binary"
	"time"
)

// An Item is everything that a raft table holds for one key: a permanent value, a temporary value that hides it until it
// expires, or both. The zero value stands for a key that has no entry. Methods return modified copies.
type Item struct {
	Permanent Layer
	Temporary Layer
	Expires   time.Time // of Temporary, in whole seconds; zero if there is none
}

// A Layer is one value of an Item.
type Layer struct {
	Value []byte // nil if the item lacks this layer
	Note  string // for people; Postfix never sees it

	// Rank orders the networks of a cidr table: the highest rank is tried first, and all ranks precede the table's text. It is 0
	// for a rule that is part of the text, and in other tables.
	Rank uint64
}

// PlainItem returns the item for a permanent value without a note. value may be nil.
func PlainItem(value []byte) Item {
	return Item{Permanent: Layer{Value: value}}
}

// IsTemporary reports whether the item has a temporary value.
func (i Item) IsTemporary() bool {
	return i.Temporary.Value != nil
}

// Current returns the layer that lookups see.
func (i Item) Current() Layer {
	if i.IsTemporary() {
		return i.Temporary
	}
	return i.Permanent
}

// IsPlain reports whether the item is fully described by its current value.
func (i Item) IsPlain() bool {
	return !i.IsTemporary() && i.Permanent.Note == "" && i.Permanent.Rank == 0
}

// Equal reports whether two items are the same in every respect.
func (i Item) Equal(other Item) bool {
	return i.Permanent.equal(other.Permanent) && i.Temporary.equal(other.Temporary) && i.Expires.Equal(other.Expires)
}

func (l Layer) equal(other Layer) bool {
	sameValue := bytes.Equal(l.Value, other.Value) && (l.Value == nil) == (other.Value == nil)
	return sameValue && l.Note == other.Note && l.Rank == other.Rank
}

// Put returns the item after an ordinary write, which ends a temporary value and keeps the note. Nil deletes the whole item.
func (i Item) Put(value []byte) Item {
	if value == nil {
		return Item{}
	}
	layer := i.Permanent
	if layer.Value == nil {
		layer = i.Temporary
	}
	layer.Value = value
	return Item{Permanent: layer}
}

// PutTemporary returns the item with a temporary value, which inherits the current note.
func (i Item) PutTemporary(value []byte, expires time.Time) Item {
	i.Temporary = Layer{Value: value, Note: i.Current().Note}
	i.Expires = expires
	return i
}

// WithPermanent returns the item after an import, which leaves a temporary value in place. Nil removes the permanent value and
// its note.
func (i Item) WithPermanent(value []byte) Item {
	if value == nil {
		i.Permanent = Layer{}
	} else {
		i.Permanent.Value = value
	}
	return i
}

// WithCurrent returns the item with its current layer replaced.
func (i Item) WithCurrent(layer Layer) Item {
	if i.IsTemporary() {
		i.Temporary = layer
	} else {
		i.Permanent = layer
	}
	return i
}

// WithValue returns the item with another value in its current layer. value must not be nil.
func (i Item) WithValue(value []byte) Item {
	layer := i.Current()
	layer.Value = value
	return i.WithCurrent(layer)
}

// WithNote returns the item with another note on its current layer.
func (i Item) WithNote(note string) Item {
	layer := i.Current()
	layer.Note = note
	return i.WithCurrent(layer)
}

// WithoutTemporary returns the item as it is once its temporary value has ended.
func (i Item) WithoutTemporary() Item {
	return Item{Permanent: i.Permanent}
}

// At returns the item without its temporary value if that has expired by the given time.
func (i Item) At(now time.Time) Item {
	if i.IsTemporary() && !i.Expires.After(now) {
		return i.WithoutTemporary()
	}
	return i
}

// The encoding of an Item is stored in the log and in snapshots. Numbers are unsigned varints:
//
//	flags  [permanent layer]  [expiry in Unix seconds  temporary layer]
//	layer: rank  length of the note  note  length of the value  value
const (
	hasPermanent = 1 << iota
	hasTemporary
)

// MaxMetadataLen bounds the result of Item.EncodeMetadata, in bytes.
const MaxMetadataLen = MaxValueLen + 2*MaxNoteLen + 64

var errItemEncoding = Invalidf("the encoding of an entry's note or expiry is invalid")

// Encode returns the encoding that DecodeItem reads. Equal items have equal encodings.
func (i Item) Encode() []byte {
	size := 32 + len(i.Permanent.Note) + len(i.Permanent.Value) + len(i.Temporary.Note) + len(i.Temporary.Value)
	return i.append(make([]byte, 0, size))
}

func (i Item) append(dst []byte) []byte {
	flagsAt := len(dst)
	dst = append(dst, 0)
	if i.Permanent.Value != nil {
		dst[flagsAt] |= hasPermanent
		dst = i.Permanent.append(dst)
	}
	if i.IsTemporary() {
		dst[flagsAt] |= hasTemporary
		dst = binary.AppendUvarint(dst, uint64(i.Expires.Unix()))
		dst = i.Temporary.append(dst)
	}
	return dst
}

// EncodeMetadata is Encode with an empty current value, for storing next to that value. WithValue completes the decoded item.
func (i Item) EncodeMetadata() []byte {
	return i.WithValue([]byte{}).Encode()
}

// AppendMetadata appends the result of EncodeMetadata to dst.
func (i Item) AppendMetadata(dst []byte) []byte {
	return i.WithValue([]byte{}).append(dst)
}

// AppendItem appends to dst the encoding of the item that has this metadata and this current value. metadata is the result of
// EncodeMetadata, or nil for a plain item.
func AppendItem(dst, metadata, value []byte) []byte {
	if metadata == nil {
		return PlainItem(value).append(dst)
	}
	// The current value is the last field, so the last byte of the metadata is its length, zero.
	dst = append(dst, metadata[:len(metadata)-1]...)
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	return append(dst, value...)
}

func (l Layer) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, l.Rank)
	dst = binary.AppendUvarint(dst, uint64(len(l.Note)))
	dst = append(dst, l.Note...)
	dst = binary.AppendUvarint(dst, uint64(len(l.Value)))
	return append(dst, l.Value...)
}

// DecodeItem decodes an item. Its values share memory with encoded. Any error is an ErrBadSource.
func DecodeItem(encoded []byte) (Item, error) {
	view, err := ViewItem(encoded)
	if err != nil {
		return Item{}, err
	}
	return Item{Permanent: view.Permanent.layer(), Temporary: view.Temporary.layer(), Expires: view.Expires}, nil
}

// An ItemView is an Item whose notes also share memory with its encoding. Lookups use it, because they must not allocate.
type ItemView struct {
	Permanent LayerView
	Temporary LayerView
	Expires   time.Time
}

// A LayerView is one Layer of an ItemView.
type LayerView struct {
	Value []byte
	Note  []byte
	Rank  uint64
}

func (v LayerView) layer() Layer {
	return Layer{Value: v.Value, Note: string(v.Note), Rank: v.Rank}
}

// IsTemporary reports whether the item has a temporary value.
func (v ItemView) IsTemporary() bool {
	return v.Temporary.Value != nil
}

// Value returns the temporary value, or else the permanent one. It is nil if the item has neither.
func (v ItemView) Value() []byte {
	if v.IsTemporary() {
		return v.Temporary.Value
	}
	return v.Permanent.Value
}

// ViewItem is like DecodeItem, but allocates no memory.
func ViewItem(encoded []byte) (ItemView, error) {
	d := itemDecoder{rest: encoded}
	var item ItemView
	flags := d.number()
	if flags&hasPermanent != 0 {
		item.Permanent = d.layer()
	}
	if flags&hasTemporary != 0 {
		seconds := d.number()
		if seconds > latestExpiry {
			return ItemView{}, errItemEncoding
		}
		item.Expires = time.Unix(int64(seconds), 0).UTC()
		item.Temporary = d.layer()
	}
	if d.failed || len(d.rest) > 0 || flags > hasPermanent|hasTemporary {
		return ItemView{}, errItemEncoding
	}
	return item, nil
}

// An itemDecoder takes one field after the other from an encoded item. After a failure, all fields are empty.
type itemDecoder struct {
	rest   []byte
	failed bool
}

func (d *itemDecoder) layer() LayerView {
	var layer LayerView
	layer.Rank = d.number()
	layer.Note = d.text(MaxNoteLen)
	layer.Value = d.text(MaxValueLen)
	return layer
}

func (d *itemDecoder) number() uint64 {
	number, length := binary.Uvarint(d.rest)
	if d.failed || length <= 0 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[length:]
	return number
}

func (d *itemDecoder) text(limit int) []byte {
	length := d.number()
	if d.failed || length > uint64(min(limit, len(d.rest))) {
		d.failed = true
		return nil
	}
	text := d.rest[:length:length]
	d.rest = d.rest[length:]
	return text
}
