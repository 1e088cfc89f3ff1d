package packed

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
)

// MaxBlock is the largest size of a block in bytes. A block can hold the largest entry that a table accepts.
const MaxBlock = 1 << 20

// ErrCorrupt says that bytes are not a valid block, or that blocks are not in ascending order of keys.
var ErrCorrupt = errors.New("damaged table block")

var errKeyOrder = fmt.Errorf("%w: keys are not in ascending order", ErrCorrupt)

type entry struct{ key, value []byte }

func appendEntry(dst, key, value []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(key)))
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	return append(append(dst, key...), value...)
}

func uvarintLen(n int) int { return (bits.Len64(uint64(n)|1) + 6) / 7 }

// A blockWriter encodes blocks; see the package comment for the format.
type blockWriter struct {
	body []byte // encoded entries
	ends []int  // the end of each entry in body
	out  []byte // the last block, whose memory is used again
}

// encodeLeaf returns the entries of a leaf as a block. It is valid until w is used again.
//
// This loop takes most of the time of a snapshot. So it walks the records itself, where leaf.entry would locate each one from scratch,
// and keeps the buffers in local variables.
func (w *blockWriter) encodeLeaf(l leaf) []byte {
	prefix, suffix := l.prefix(), l.suffix()
	count := l.count()
	offsetsStart := l.offsetsStart()
	body, ends := w.body, w.ends

	start := l.readOffset(offsetsStart, 0)
	for next := 1; next <= count; next++ {
		end := len(l)
		if next < count {
			end = l.readOffset(offsetsStart, next)
		}
		middleLen, lengthSize := binary.Uvarint(l[start:end])
		middleAndValue := l[start+lengthSize : end]
		start = end

		body = binary.AppendUvarint(body, uint64(len(prefix)+len(suffix))+middleLen)
		body = binary.AppendUvarint(body, uint64(len(middleAndValue))-middleLen)
		body = append(body, prefix...)
		body = append(body, middleAndValue[:middleLen]...)
		body = append(body, suffix...)
		body = append(body, middleAndValue[middleLen:]...)
		ends = append(ends, len(body))
	}
	w.body, w.ends = body, ends
	return w.block()
}

// block returns a block of all entries since the last call. It is valid until the next call.
func (w *blockWriter) block() []byte {
	head, wide := 2+2*len(w.ends), false
	if head+len(w.body) > 0xffff {
		head, wide = 2+4*len(w.ends), true
	}
	out := binary.LittleEndian.AppendUint16(w.out[:0], uint16(len(w.ends)))
	from := head
	for _, end := range w.ends {
		if wide {
			out = binary.LittleEndian.AppendUint32(out, uint32(from))
		} else {
			out = binary.LittleEndian.AppendUint16(out, uint16(from))
		}
		from = head + end
	}
	w.out = append(out, w.body...)
	w.body, w.ends = w.body[:0], w.ends[:0]
	return w.out
}

// readBlock appends the entries of a block to dst. They share memory with the block. The block may come from anywhere,
// so everything in it is checked.
func readBlock(dst []entry, b []byte) (entries []entry, err error) {
	if len(b) < 2 || len(b) > MaxBlock {
		return dst, fmt.Errorf("%w: size %d", ErrCorrupt, len(b))
	}
	count, width := int(binary.LittleEndian.Uint16(b)), 2
	if len(b) > 0xffff {
		width = 4
	}
	at := 2 + width*count
	if count == 0 || at > len(b) {
		return dst, fmt.Errorf("%w: %d entries in %d bytes", ErrCorrupt, count, len(b))
	}
	var last []byte
	for i := range count {
		offset := int(binary.LittleEndian.Uint16(b[2+width*i:]))
		if width == 4 {
			offset = int(binary.LittleEndian.Uint32(b[2+width*i:]))
		}
		if offset != at {
			return dst, fmt.Errorf("%w: entry %d at %d, expected at %d", ErrCorrupt, i, offset, at)
		}
		klen, n := binary.Uvarint(b[at:])
		if n <= 0 || n != uvarintLen(int(klen)) || klen > MaxBlock {
			return dst, fmt.Errorf("%w: entry %d: bad key length", ErrCorrupt, i)
		}
		vlen, m := binary.Uvarint(b[at+n:])
		if m <= 0 || m != uvarintLen(int(vlen)) || vlen > MaxBlock {
			return dst, fmt.Errorf("%w: entry %d: bad value length", ErrCorrupt, i)
		}
		from := at + n + m
		mid := from + int(klen)
		end := mid + int(vlen)
		if end > len(b) {
			return dst, fmt.Errorf("%w: entry %d ends at %d of %d", ErrCorrupt, i, end, len(b))
		}
		key := b[from:mid]
		if i > 0 && bytes.Compare(last, key) >= 0 {
			return dst, fmt.Errorf("%w: entry %d is not in order", ErrCorrupt, i)
		}
		dst = append(dst, entry{key, b[mid:end]})
		last, at = key, end
	}
	if at != len(b) {
		return dst, fmt.Errorf("%w: %d bytes after the last entry", ErrCorrupt, len(b)-at)
	}
	return dst, nil
}
