package packed

// A table stores the digest of its entries, and updates it with each change. If a bit flips in memory, the entries no longer match
// that digest. This file computes the digest again from a table's encoded blocks, whose format is in the package comment.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"

	"github.com/zeebo/xxh3"
)

// blockCountSize is the size of the number of entries with which a block begins, in bytes.
const blockCountSize = 2

var errBlockOffsets = fmt.Errorf("%w: its offsets are invalid", ErrCorrupt)

// A Tally counts and hashes the entries of consecutive blocks. Unlike an Assembler, it keeps none of them. The zero value is empty.
//
// A Tally does not validate each entry, because a malformed one changes the digest. The order of the blocks does not change the
// digest, so that is checked separately.
type Tally struct {
	count   int
	digest  Digest
	lastKey []byte // of the previous block
}

// Len returns the number of entries so far.
func (t *Tally) Len() int { return t.count }

// Digest returns the digest of the entries so far.
func (t *Tally) Digest() Digest { return t.digest }

// Append adds the next block, which may contain any bytes. An error wraps ErrCorrupt.
func (t *Tally) Append(block []byte) error {
	if len(block) < blockCountSize || len(block) > MaxBlock {
		return fmt.Errorf("%w: size %d", ErrCorrupt, len(block))
	}
	count := int(binary.LittleEndian.Uint16(block))
	firstStart := blockCountSize + count*blockOffsetSize(block)
	if count == 0 || firstStart > len(block) || entryStart(block, 0) != firstStart {
		return errBlockOffsets
	}
	sum, err := hashEntries(block, count)
	if err != nil {
		return err
	}
	if t.count > 0 && bytes.Compare(t.lastKey, keyOfEntry(block[firstStart:])) >= 0 {
		return errKeyOrder
	}

	lastEntry := block[entryStart(block, count-1):]
	t.lastKey = append(t.lastKey[:0], keyOfEntry(lastEntry)...)
	t.count += count
	t.digest.add(sum)
	return nil
}

// hashEntries returns the sum of the hashes of a block's entries. Each entry ends where the next one starts, so it begins with the last.
func hashEntries(block []byte, count int) (xxh3.Uint128, error) {
	var sum xxh3.Uint128
	end := len(block)
	for i := count - 1; i >= 0; i-- {
		start := entryStart(block, i)
		if start < 0 || start >= end {
			return xxh3.Uint128{}, errBlockOffsets
		}
		hash := xxh3.Hash128(block[start:end])
		var carry uint64
		sum.Lo, carry = bits.Add64(sum.Lo, hash.Lo, 0)
		sum.Hi, _ = bits.Add64(sum.Hi, hash.Hi, carry)
		end = start
	}
	return sum, nil
}

// blockOffsetSize returns the size of each offset in a block, in bytes.
func blockOffsetSize(block []byte) int {
	if len(block) > math.MaxUint16 {
		return wideOffsetSize
	}
	return narrowOffsetSize
}

// entryStart returns the offset of entry i in a block.
func entryStart(block []byte, i int) int {
	if blockOffsetSize(block) == wideOffsetSize {
		return int(binary.LittleEndian.Uint32(block[blockCountSize+i*wideOffsetSize:]))
	}
	return int(binary.LittleEndian.Uint16(block[blockCountSize+i*narrowOffsetSize:]))
}

// keyOfEntry returns the key of the entry with which encoded begins, or nil if that entry is malformed.
func keyOfEntry(encoded []byte) []byte {
	keyLen, size := binary.Uvarint(encoded)
	if size <= 0 {
		return nil
	}
	rest := encoded[size:]
	_, size = binary.Uvarint(rest) // This is the length of the value.
	if size <= 0 || keyLen > uint64(len(rest)-size) {
		return nil
	}
	return rest[size:][:keyLen]
}
