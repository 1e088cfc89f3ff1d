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

// readBlock appends the entries of a block to dst. They share memory with the block. The block may come from anywhere,
// so everything in it is checked.
func readBlock(dst []entry, b []byte) (entries []entry, err error) {
	if len(b) < blockCountSize || len(b) > MaxBlock {
		return dst, fmt.Errorf("%w: size %d", ErrCorrupt, len(b))
	}
	count := int(binary.LittleEndian.Uint16(b))
	at := blockCountSize + count*blockOffsetSize(b)
	if count == 0 || at > len(b) {
		return dst, fmt.Errorf("%w: %d entries in %d bytes", ErrCorrupt, count, len(b))
	}
	var last []byte
	for i := range count {
		if offset := entryStart(b, i); offset != at {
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
