package dict

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// The keys of a large Source are scattered over far more memory than a CPU caches, so a sort must rarely read them. Each entryRef
// therefore carries eight bytes of its key, and a radix sort orders the refs by those. Only refs whose eight bytes are equal load
// the next eight. The time grows with the number of entries and the length of their distinguishing prefixes.

const (
	keyPartLen = 8

	// minRadixSort is the number of refs below which comparing them is faster than counting 256 buckets.
	minRadixSort = 128
)

// sort sorts refs by key, and equal keys in the order of the text.
func (s *Source) sort() {
	s.sortFrom(s.refs, 0)
}

// sortFrom sorts refs whose keys are equal up to an offset.
func (s *Source) sortFrom(refs []entryRef, offset int) {
	if len(refs) < 2 {
		return
	}
	offset += s.commonLen(refs, offset)
	longest := 0
	for i, r := range refs {
		rest := s.key(r)[offset:]
		longest = max(longest, len(rest))
		var part [keyPartLen]byte // A short key is padded with zero bytes, which no key contains.
		copy(part[:], rest)
		refs[i].keyPart = binary.BigEndian.Uint64(part[:])
	}
	if longest == 0 { // All keys are equal.
		slices.SortFunc(refs, func(a, b entryRef) int { return cmp.Compare(a.at, b.at) })
		return
	}
	s.radixSort(refs, offset, 0)
}

// commonLen returns for how many bytes after an offset all keys are equal.
func (s *Source) commonLen(refs []entryRef, offset int) int {
	common := s.key(refs[0])[offset:]
	for _, r := range refs[1:] {
		rest := s.key(r)[offset:]
		for !bytes.HasPrefix(rest, common) {
			common = common[:len(common)-1]
		}
		if len(common) == 0 {
			break
		}
	}
	return len(common)
}

// radixSort sorts refs whose keyParts begin at offset in their keys, and are equal in their first bytes, as many as digit says.
func (s *Source) radixSort(refs []entryRef, offset, digit int) {
	if len(refs) < minRadixSort {
		slices.SortFunc(refs, s.compare)
		return
	}
	if digit == keyPartLen {
		s.sortFrom(refs, offset) // The common prefix is longer now, so this loads later bytes.
		return
	}
	start := 0
	for _, end := range distribute(refs, digit) {
		s.radixSort(refs[start:end], offset, digit+1)
		start = end
	}
}

func (s *Source) compare(a, b entryRef) int {
	if a.keyPart != b.keyPart {
		return cmp.Compare(a.keyPart, b.keyPart)
	}
	if order := bytes.Compare(s.key(a), s.key(b)); order != 0 {
		return order
	}
	return cmp.Compare(a.at, b.at)
}

// distribute orders refs in place by one byte of their keyParts, and returns where the bucket of each value ends.
func distribute(refs []entryRef, digit int) (ends [256]int) {
	shift := 8 * (keyPartLen - 1 - digit)
	for _, r := range refs {
		ends[byte(r.keyPart>>shift)]++
	}
	var next [256]int // the first position in each bucket that may hold a ref of another one
	total := 0
	for bucket, count := range ends {
		next[bucket] = total
		total += count
		ends[bucket] = total
	}
	for bucket, end := range ends {
		for next[bucket] < end {
			i := next[bucket]
			home := byte(refs[i].keyPart >> shift)
			refs[i], refs[next[home]] = refs[next[home]], refs[i]
			next[home]++
		}
	}
	return ends
}
