package packed

// This file makes a leaf from entries, in the format that leaf.go defines. It takes two steps, because a caller may want to divide
// the entries if their leaf would be too large: layoutOf measures the leaf, and layout.make writes it.

import (
	"bytes"
	"encoding/binary"
	"math"
)

const (
	// leafSize is the largest size of a leaf with several entries, in bytes. It is a size class of Go's allocator, so a
	// full leaf wastes no memory.
	leafSize = 2048

	// maxLeafEntries limits the entries of a leaf. With more, too many entries would have the same tag of one byte.
	maxLeafEntries = 256

	// maxAffix is the largest length of a leaf's prefix or suffix. The header has one byte for each length.
	maxAffix = math.MaxUint8

	// entryOverhead is the size of the tag and the narrow offset of one entry.
	entryOverhead = tagSize + narrowOffsetSize
)

// A layout has the dimensions of a leaf, in bytes.
type layout struct {
	prefixLen int
	suffixLen int
	size      int // of the whole leaf
}

// makeLeaf returns a leaf with copies of the entries. There must be at least one, and they must be sorted.
func makeLeaf(entries []entry) leaf {
	return layoutOf(entries).make(entries)
}

// layoutOf returns the layout of a leaf with these entries. There must be at least one, and they must be sorted.
func layoutOf(entries []entry) layout {
	// In sorted keys, the prefix that the first and the last share is shared by all.
	first := entries[0].key
	last := entries[len(entries)-1].key
	prefixLen := min(sharedPrefix(first, last), maxAffix)

	// The suffix must not overlap the prefix in any key.
	suffixLen := min(len(first)-prefixLen, maxAffix)
	for _, e := range entries {
		suffixLen = sharedSuffix(first, e.key, min(suffixLen, len(e.key)-prefixLen))
	}

	size := leafHeaderSize + prefixLen + suffixLen + len(entries)*entryOverhead
	for _, e := range entries {
		size += recordSize(len(e.key)-prefixLen-suffixLen, len(e.value))
	}
	if size > maxNarrowLeaf {
		size += len(entries) * (wideOffsetSize - narrowOffsetSize)
	}
	return layout{prefixLen: prefixLen, suffixLen: suffixLen, size: size}
}

// recordSize returns the size of the record for a middle and a value of these lengths.
func recordSize(middleLen, valueLen int) int {
	if middleLen <= maxOneByteUvarint {
		return 1 + middleLen + valueLen
	}
	return uvarintLen(middleLen) + middleLen + valueLen
}

// fits reports whether one leaf may hold this number of entries with this layout. A single entry always fits.
func (l layout) fits(count int) bool {
	return count == 1 || (count <= maxLeafEntries && l.size <= leafSize)
}

// make returns a leaf with copies of the entries for which the layout was computed.
func (l layout) make(entries []entry) leaf {
	made := make(leaf, l.size)
	made.setCount(len(entries))
	made[prefixLenAt] = byte(l.prefixLen)
	made[suffixLenAt] = byte(l.suffixLen)
	first := entries[0].key
	copy(made.prefix(), first[:l.prefixLen])
	copy(made.suffix(), first[len(first)-l.suffixLen:])

	offsetSize := narrowOffsetSize
	if l.size > maxNarrowLeaf {
		offsetSize = wideOffsetSize
	}
	tags := made[made.tagsStart():]
	offsets := made[made.offsetsStart():]
	at := made.offsetsStart() + len(entries)*offsetSize // where the next byte of a record belongs
	for i, e := range entries {
		middle := e.key[l.prefixLen : len(e.key)-l.suffixLen]
		tags[i] = tagOf(middle)
		if offsetSize == narrowOffsetSize {
			binary.LittleEndian.PutUint16(offsets[i*narrowOffsetSize:], uint16(at))
		} else {
			binary.LittleEndian.PutUint32(offsets[i*wideOffsetSize:], uint32(at))
		}
		at += binary.PutUvarint(made[at:], uint64(len(middle)))
		at += copy(made[at:], middle)
		at += copy(made[at:], e.value)
	}
	return made
}

// setCount writes the number of entries into a leaf that is being made.
func (l leaf) setCount(count int) {
	binary.LittleEndian.PutUint16(l, uint16(count))
}

// sharedPrefix returns the length of the longest prefix of both a and b.
func sharedPrefix(a, b []byte) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// sharedSuffix returns the length of the longest suffix of both a and b, up to limit. Neither may be shorter than limit.
func sharedSuffix(a, b []byte, limit int) int {
	if bytes.Equal(a[len(a)-limit:], b[len(b)-limit:]) {
		return limit
	}
	n := 0
	for a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}
