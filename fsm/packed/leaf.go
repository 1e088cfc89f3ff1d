package packed

// This file defines the format of a leaf, and reads it. layout.go and splice.go write it.
//
// Invariant: a leaf has at least one entry, its entries are sorted by key, and it never changes. Only this package makes leaves,
// and they are never stored or sent, so the methods do not validate the bytes.
//
// A leaf stores the prefix and the suffix that all of its keys share only once. The rest of a key is its middle. For example, the
// keys anna@example.com and arno@example.com have the prefix "a", the suffix "@example.com", and the middles "nna" and "rno".
//
//	| count | prefix length | suffix length | prefix | suffix | tags | offsets | records |
//	 2 bytes     1 byte          1 byte
//
// Each entry has one tag, one offset and one record, at the same index of the three arrays:
//
//	tag     1 byte of the hash of the middle
//	offset  where the record starts in the leaf: 2 bytes, or 4 bytes in a leaf that is larger than maxNarrowLeaf
//	record  | length of the middle, as a uvarint | middle | value |
//
// A record ends where the next one starts, and the last one ends with the leaf. The count and the offsets are little endian.

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/zeebo/xxh3"
)

// The header is the part of a leaf before the prefix. It starts with the count.
const (
	prefixLenAt    = 2
	suffixLenAt    = 3
	leafHeaderSize = 4
)

// These are the sizes of the array elements, in bytes.
const (
	tagSize          = 1
	narrowOffsetSize = 2
	wideOffsetSize   = 4
)

// maxNarrowLeaf is the size of the largest leaf that has narrow offsets, in bytes.
const maxNarrowLeaf = math.MaxUint16

// maxOneByteUvarint is the largest number whose uvarint encoding is a single byte: the number itself.
const maxOneByteUvarint = 0x7f

// A leaf holds a run of neighbouring entries of a table, in the format above.
type leaf []byte

func (l leaf) count() int {
	return int(binary.LittleEndian.Uint16(l))
}

func (l leaf) prefixLen() int {
	return int(l[prefixLenAt])
}

func (l leaf) suffixLen() int {
	return int(l[suffixLenAt])
}

// prefix returns the bytes with which all keys start.
func (l leaf) prefix() []byte {
	return l[leafHeaderSize : leafHeaderSize+l.prefixLen()]
}

// suffix returns the bytes with which all keys end.
func (l leaf) suffix() []byte {
	return l[leafHeaderSize+l.prefixLen() : l.tagsStart()]
}

func (l leaf) tagsStart() int {
	return leafHeaderSize + l.prefixLen() + l.suffixLen()
}

func (l leaf) offsetsStart() int {
	return l.tagsStart() + l.count()*tagSize
}

// recordStart returns where record i starts in the leaf. If i is the number of entries, it returns the end of the leaf.
func (l leaf) recordStart(i int) int {
	if i == l.count() {
		return len(l)
	}
	return l.readOffset(l.offsetsStart(), i)
}

// readOffset returns element i of the array of offsets, which starts at arrayStart.
func (l leaf) readOffset(arrayStart, i int) int {
	if len(l) <= maxNarrowLeaf {
		return int(binary.LittleEndian.Uint16(l[arrayStart+i*narrowOffsetSize:]))
	}
	return int(binary.LittleEndian.Uint32(l[arrayStart+i*wideOffsetSize:]))
}

// entry returns the middle and the value of entry i. Both share the memory of the leaf. They have no spare capacity, so a caller
// that appends to them cannot overwrite the leaf.
func (l leaf) entry(i int) (middle, value []byte) {
	// This is the hot path of lookups. Two calls of recordStart would find the offsets twice.
	offsetsStart := l.offsetsStart()
	start := l.readOffset(offsetsStart, i)
	end := len(l)
	if i+1 < l.count() {
		end = l.readOffset(offsetsStart, i+1)
	}

	// The length of the middle nearly always takes one byte.
	middleLen := uint64(l[start])
	uvarintSize := 1
	if middleLen > maxOneByteUvarint {
		middleLen, uvarintSize = binary.Uvarint(l[start:end])
	}
	middleStart := start + uvarintSize
	valueStart := middleStart + int(middleLen)
	return l[middleStart:valueStart:valueStart], l[valueStart:end:end]
}

// appendKey appends the whole key of entry i to dst.
func (l leaf) appendKey(dst []byte, i int) []byte {
	middle, _ := l.entry(i)
	dst = append(dst, l.prefix()...)
	dst = append(dst, middle...)
	return append(dst, l.suffix()...)
}

// keyBytesFrom returns the total length of the whole keys of entry first and all later entries.
func (l leaf) keyBytesFrom(first int) int {
	total := (l.count() - first) * (l.prefixLen() + l.suffixLen())
	for i := first; i < l.count(); i++ {
		middle, _ := l.entry(i)
		total += len(middle)
	}
	return total
}

// hasAffixes reports whether key starts with prefix and ends with suffix, without an overlap.
func hasAffixes(key, prefix, suffix []byte) bool {
	return len(key) >= len(prefix)+len(suffix) && bytes.HasPrefix(key, prefix) && bytes.HasSuffix(key, suffix)
}

// middleOf returns key without the prefix and the suffix of the leaf. The key must have both.
func (l leaf) middleOf(key []byte) []byte {
	return key[l.prefixLen() : len(key)-l.suffixLen()]
}

func tagOf(middle []byte) byte {
	return byte(xxh3.Hash(middle))
}

// lookup returns the index and the value of the entry with this key.
//
// It scans the tags, and reads only the records whose tag matches, which is usually one. A binary search would cost a cache miss
// for each record that it compares.
func (l leaf) lookup(key []byte) (index int, value []byte, found bool) {
	if !hasAffixes(key, l.prefix(), l.suffix()) {
		return 0, nil, false
	}
	wanted := l.middleOf(key)
	tag := tagOf(wanted)
	tags := l[l.tagsStart():l.offsetsStart()]
	for i := 0; ; i++ {
		skipped := bytes.IndexByte(tags[i:], tag)
		if skipped < 0 {
			return 0, nil, false
		}
		i += skipped
		middle, value := l.entry(i)
		if bytes.Equal(middle, wanted) {
			return i, value, true
		}
	}
}

// search returns the index of the first entry whose key is not less than key, and whether that entry has this key. It is slower
// than lookup, but also tells where a missing key belongs.
func (l leaf) search(key []byte) (index int, found bool) {
	// A key without the prefix sorts before all entries, or after all of them.
	rest, hasPrefix := bytes.CutPrefix(key, l.prefix())
	if !hasPrefix {
		if bytes.Compare(key, l.prefix()) < 0 {
			return 0, false
		}
		return l.count(), false
	}

	suffix := l.suffix()
	low, high := 0, l.count()
	for low < high {
		i := (low + high) / 2
		middle, _ := l.entry(i)

		// Compare middle+suffix with rest, without concatenating them.
		order := bytes.Compare(middle, rest[:min(len(middle), len(rest))])
		if order == 0 {
			order = bytes.Compare(suffix, rest[len(middle):])
		}
		switch {
		case order == 0:
			return i, true
		case order < 0:
			low = i + 1
		default:
			high = i
		}
	}
	return low, false
}
