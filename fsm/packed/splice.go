package packed

// This file has the fast paths of Editor.Put. They copy a leaf with one entry changed, without decoding the other entries.
//
// Invariant: the copy has the same bytes as the leaf that makeLeaf would make from all entries. If the change needs another prefix
// or suffix, or more than one leaf, the functions return false, and the caller must use makeLeaves. Both the original and the copy
// are at most leafSize bytes long, so their offsets are narrow.
//
// Each function copies the leaf around the change, and then corrects the offsets of the records that have moved.

import (
	"bytes"
	"encoding/binary"
)

// withValue returns a copy of l in which entry i has another value.
func (l leaf) withValue(i int, value []byte) (next leaf, ok bool) {
	_, old := l.entry(i)
	growth := len(value) - len(old)
	if len(l) > leafSize || len(l)+growth > leafSize {
		return nil, false
	}
	oldEnd := l.recordStart(i + 1)
	oldStart := oldEnd - len(old)
	if growth == 0 {
		next = bytes.Clone(l)
		copy(next[oldStart:], value)
		return next, true
	}
	next = make(leaf, 0, len(l)+growth)
	next = append(next, l[:oldStart]...)
	next = append(next, value...)
	next = append(next, l[oldEnd:]...)
	addToOffsets(next.narrowOffsets(i+1, next.count()), growth)
	return next, true
}

// withEntry returns a copy of l with a new entry at index i, which must be the place of key in the order.
func (l leaf) withEntry(i int, key, value []byte) (next leaf, ok bool) {
	if !hasAffixes(key, l.prefix(), l.suffix()) {
		return nil, false
	}
	middle := l.middleOf(key)
	newRecordSize := recordSize(len(middle), len(value))
	size := len(l) + entryOverhead + newRecordSize
	if l.count() == maxLeafEntries || size > leafSize {
		return nil, false
	}

	// The new tag, offset and record are inserted at these positions of l.
	tagAt := l.tagsStart() + i*tagSize
	offsetAt := l.offsetsStart() + i*narrowOffsetSize
	recordAt := l.recordStart(i)

	next = make(leaf, 0, size)
	next = append(next, l[:tagAt]...)
	next = append(next, tagOf(middle))
	next = append(next, l[tagAt:offsetAt]...)
	next = binary.LittleEndian.AppendUint16(next, uint16(recordAt))
	next = append(next, l[offsetAt:recordAt]...)
	next = binary.AppendUvarint(next, uint64(len(middle)))
	next = append(next, middle...)
	next = append(next, value...)
	next = append(next, l[recordAt:]...)
	next.setCount(l.count() + 1)

	// The new tag and offset have moved all records. The new record has also moved those after it.
	addToOffsets(next.narrowOffsets(0, i+1), entryOverhead)
	addToOffsets(next.narrowOffsets(i+1, next.count()), entryOverhead+newRecordSize)
	return next, true
}

// narrowOffsets returns the bytes of the offsets from index from up to, but not including, index to.
func (l leaf) narrowOffsets(from, to int) []byte {
	start := l.offsetsStart()
	return l[start+from*narrowOffsetSize : start+to*narrowOffsetSize]
}

// addToOffsets adds delta, which may be negative, to each narrow offset. Every result must fit a narrow offset.
func addToOffsets(offsets []byte, delta int) {
	// One addition of 64 bits changes four offsets. No result is out of range, so none affects its neighbour.
	fourDeltas := uint64(delta) * 0x0001_0001_0001_0001
	for len(offsets) >= 4*narrowOffsetSize {
		binary.LittleEndian.PutUint64(offsets, binary.LittleEndian.Uint64(offsets)+fourDeltas)
		offsets = offsets[4*narrowOffsetSize:]
	}
	for len(offsets) >= narrowOffsetSize {
		binary.LittleEndian.PutUint16(offsets, binary.LittleEndian.Uint16(offsets)+uint16(delta))
		offsets = offsets[narrowOffsetSize:]
	}
}
