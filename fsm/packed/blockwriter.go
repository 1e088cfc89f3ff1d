package packed

// This file turns a leaf, which holds entries in memory (leaf.go), into a block, which holds them in a snapshot (see the package
// comment). The main difference is that a block has whole keys: the prefix "a", the middle "nna" and the suffix "@example.com" of a leaf
// become "anna@example.com".
//
// That takes most of the time of a snapshot. So the buffer is sized once for each block, and each byte is copied only once.

import (
	"encoding/binary"
	"math"
	"slices"
)

// shortCopySize is the number of bytes that the processor moves with one instruction.
const shortCopySize = 16

// A blockWriter encodes blocks, and reuses its memory for the next one. The zero value is ready.
type blockWriter struct {
	buffer []byte
	starts []int // of each entry, counted from the first
}

// encodeLeaf returns the entries of a leaf as a block. It is valid until w is used again.
func (w *blockWriter) encodeLeaf(l leaf) []byte {
	// The size of the offsets depends on that of the entries. So those are written first, after enough room for wide offsets.
	count := l.count()
	entriesAt := blockCountSize + count*wideOffsetSize
	maxGrowth := count * (l.prefixLen() + l.suffixLen() + 2*binary.MaxVarintLen32)
	bufferSize := entriesAt + len(l) + maxGrowth + shortCopySize
	w.buffer = slices.Grow(w.buffer[:0], bufferSize)[:bufferSize]
	w.starts = slices.Grow(w.starts[:0], count)[:count]
	entriesSize := encodeEntries(w.buffer[entriesAt:], w.starts, l)

	headSize := blockCountSize + count*narrowOffsetSize
	isWide := headSize+entriesSize > math.MaxUint16
	if isWide {
		headSize = entriesAt
	}
	block := w.buffer[entriesAt-headSize : entriesAt+entriesSize]
	binary.LittleEndian.PutUint16(block, uint16(count))
	offsets := block[blockCountSize:]
	for i, start := range w.starts {
		if isWide {
			binary.LittleEndian.PutUint32(offsets[i*wideOffsetSize:], uint32(headSize+start))
		} else {
			binary.LittleEndian.PutUint16(offsets[i*narrowOffsetSize:], uint16(headSize+start))
		}
	}
	return block
}

// encodeEntries writes the entries of a leaf to out, and their positions to starts. It returns their total size.
func encodeEntries(out []byte, starts []int, l leaf) int {
	prefixLen, suffixLen := l.prefixLen(), l.suffixLen()
	offsetsStart := l.offsetsStart()
	recordStart := l.readOffset(offsetsStart, 0)
	at := 0
	for i := range starts {
		recordEnd := len(l)
		if i+1 < len(starts) {
			recordEnd = l.readOffset(offsetsStart, i+1)
		}
		middleLen, middleStart := int(l[recordStart]), recordStart+1
		if middleLen > maxOneByteUvarint {
			length, size := binary.Uvarint(l[recordStart:])
			middleLen, middleStart = int(length), recordStart+size
		}
		valueStart := middleStart + middleLen

		starts[i] = at
		at = putLength(out, at, prefixLen+middleLen+suffixLen)
		at = putLength(out, at, recordEnd-valueStart)
		at = putBytes(out, at, l, leafHeaderSize, prefixLen)
		at = putBytes(out, at, l, middleStart, middleLen)
		at = putBytes(out, at, l, leafHeaderSize+prefixLen, suffixLen)
		at += copy(out[at:], l[valueStart:recordEnd])
		recordStart = recordEnd
	}
	return at
}

// putLength writes a uvarint to out at a position, and returns the position after it.
func putLength(out []byte, at, length int) int {
	if length <= maxOneByteUvarint {
		out[at] = byte(length)
		return at + 1
	}
	return at + binary.PutUvarint(out[at:], uint64(length))
}

// putBytes writes size bytes of l, starting at from, to out at a position. It returns the position after them.
//
// The parts of a key are so short that a call of copy would cost more than the copying. So putBytes moves shortCopySize bytes where it
// can. out must have room for the surplus, which the next part overwrites.
func putBytes(out []byte, at int, l leaf, from, size int) int {
	if size <= shortCopySize && from+shortCopySize <= len(l) {
		*(*[shortCopySize]byte)(out[at : at+shortCopySize]) = [shortCopySize]byte(l[from : from+shortCopySize])
	} else {
		copy(out[at:], l[from:from+size])
	}
	return at + size
}
