package table

// "postraft apply" stores its file as the Base of the table, and the next apply deploys only what differs from that base. So the undo of an
// apply must restore the previous base too, or the same file would look unchanged and deploy nothing.
//
// The history of the table shows most of the previous base. A BaseDelta is a reverse delta that stores the rest. For example:
//
//	                         base   table
//	apply 1 deploys ann      ann    ann
//	somebody puts bob        ann    bob
//	apply 2 forces eve       eve    eve     The history says bob -> eve, so the delta must say that the base had ann.
//	apply 2 is undone        ann    bob
//
// This file encodes the deltas as records of a Base, decodes them, and limits their size.
//
// Invariant: the oldest deltas are evicted first. If a base has the delta of an apply, it also has the deltas of all later applies.

import (
	"encoding/binary"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm/packed"
)

// The limits for all deltas of one base. They may use only a part of the space that the base has.
const (
	maxDeltas     = 32
	maxDeltaBytes = maxEarlierBytes / 8
)

// The key of a delta's record has four parts:
//
//	deltaPrefix (1 byte) | BaseDelta.Stamp (8 bytes, big-endian) | field (1 byte) | key in the table (empty for digestsField)
const (
	// deltaPrefix is shared with the base's own stamp record, because older releases reject a record with an unknown first byte.
	deltaPrefix = stampRecord

	fieldOffset = 1 + 8
)

// The fields say which part of a BaseDelta a record holds.
const (
	digestsField        = 'a' // FileDigest and PreviousDigest, separated by a space
	datedRowsField      = 'd' // one element of DatedRows
	permanentItemsField = 'e' // one element of PermanentItems
)

// A BaseDelta has those parts of the base before an apply that the history of the table does not show.
type BaseDelta struct {
	Stamp          uint64 // identifies the apply: it is the Raft index at which the apply was planned
	FileDigest     string // the digest of the applied file
	PreviousDigest string // the digest of the file that was applied before it; empty if that is unknown

	// PermanentItems has values and notes of the previous base, by key. In the example above, it has ann.
	PermanentItems map[string]dict.Item

	// DatedRows has the previous version of each line with an expiry date that the apply has changed, by key. The item is empty if the
	// previous file had no such line.
	DatedRows map[string]dict.Item
}

// A deltaKey is the parsed key of one record of a delta.
type deltaKey struct {
	stamp    uint64
	field    byte
	tableKey []byte
}

func (k deltaKey) encode() []byte {
	encoded := binary.BigEndian.AppendUint64([]byte{deltaPrefix}, k.stamp)
	encoded = append(encoded, k.field)
	return append(encoded, k.tableKey...)
}

// parseDeltaKey parses a key that begins with deltaPrefix. ok is false for the base's own stamp record, whose key is shorter.
func parseDeltaKey(encoded []byte) (key deltaKey, ok bool) {
	if len(encoded) <= fieldOffset {
		return deltaKey{}, false
	}
	key = deltaKey{
		stamp:    binary.BigEndian.Uint64(encoded[1:fieldOffset]),
		field:    encoded[fieldOffset],
		tableKey: encoded[fieldOffset+1:],
	}
	return key, true
}

// Deltas returns the deltas of the recent applies, oldest first. b may be nil.
func (b *Base) Deltas() []BaseDelta {
	if b == nil {
		return nil
	}
	var deltas []BaseDelta
	for encodedKey, encodedItem := range b.records.Prefix([]byte{deltaPrefix}) {
		key, ok := parseDeltaKey(encodedKey)
		if !ok {
			continue
		}
		// The records are sorted, so those of one delta are adjacent.
		if len(deltas) == 0 || deltas[len(deltas)-1].Stamp != key.stamp {
			deltas = append(deltas, BaseDelta{Stamp: key.stamp, PermanentItems: map[string]dict.Item{}, DatedRows: map[string]dict.Item{}})
		}
		deltas[len(deltas)-1].setField(key, decodeStored(encodedItem))
	}
	return deltas
}

// setField stores one decoded record in the delta.
func (d *BaseDelta) setField(key deltaKey, item dict.Item) {
	switch key.field {
	case digestsField:
		d.FileDigest, d.PreviousDigest, _ = strings.Cut(string(item.Permanent.Value), " ")
	case datedRowsField:
		d.DatedRows[string(key.tableKey)] = item
	case permanentItemsField:
		d.PermanentItems[string(key.tableKey)] = item
	}
}

// addTo encodes the delta. It adds the records in the order of their keys, as the builder requires.
func (d BaseDelta) addTo(builder *packed.Builder) {
	add := func(field byte, tableKey []byte, item dict.Item) {
		key := deltaKey{stamp: d.Stamp, field: field, tableKey: tableKey}
		builder.Add(key.encode(), item.Encode())
	}
	add(digestsField, nil, dict.PlainItem([]byte(d.FileDigest+" "+d.PreviousDigest)))
	for key, item := range sortedItems(d.DatedRows) {
		add(datedRowsField, key, item)
	}
	for key, item := range sortedItems(d.PermanentItems) {
		add(permanentItemsField, key, item)
	}
}

// size returns how many bytes of maxDeltaBytes the delta uses.
func (d BaseDelta) size() int64 {
	var size int64
	for _, items := range []map[string]dict.Item{d.PermanentItems, d.DatedRows} {
		for key, item := range items {
			size += fieldOffset + EntrySize([]byte(key), item.Encode())
		}
	}
	return size
}

// trimDeltas drops the oldest deltas until the rest are within the limits. A pattern table keeps its newest delta whatever its size,
// because the base of such a table has no size limit.
func trimDeltas(deltas []BaseDelta, tableType string) []BaseDelta {
	if len(deltas) > maxDeltas {
		deltas = deltas[len(deltas)-maxDeltas:]
	}
	var size int64
	for i, delta := range slices.Backward(deltas) {
		size += delta.size()
		isAlwaysKept := dict.IsPattern(tableType) && i == len(deltas)-1
		if size > maxDeltaBytes && !isAlwaysKept {
			return deltas[i+1:]
		}
	}
	return deltas
}
