package packed

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// separators are the sorted keys that divide the children of a node. The first one is never compared: child 0 has no
// lower limit.
type separators struct {
	// An index for the binary search, which touches fewer cache lines than the keys would. commonPrefix is the common
	// beginning of all keys but the first. nextBytes has the eight bytes after it, of each key. nextBytes is nil until
	// indexSeparators is called.
	commonPrefix []byte
	nextBytes    []uint64

	keys   []byte   // all keys, without gaps
	ends   []uint32 // end of each key in keys
	shared bool     // another node uses the same slices: copy them before a change
}

func (s *separators) at(i int) []byte {
	from := uint32(0)
	if i > 0 {
		from = s.ends[i-1]
	}
	return s.keys[from:s.ends[i]]
}

// child returns the index of the child that can hold key: that of the last separator not greater than key, or 0.
func (s *separators) child(key []byte) int {
	if s.nextBytes == nil {
		return s.childByKeys(key)
	}
	lo, hi := 1, len(s.nextBytes)
	switch rest, ok := bytes.CutPrefix(key, s.commonPrefix); {
	case ok:
		for next := nextBytesOf(rest); lo < hi; {
			mid := int(uint(lo+hi) >> 1)
			if h := s.nextBytes[mid]; h < next || h == next && bytes.Compare(s.at(mid), key) <= 0 {
				lo = mid + 1
			} else {
				hi = mid
			}
		}
		return lo - 1
	case bytes.Compare(key, s.commonPrefix) < 0:
		return 0
	default:
		return hi - 1
	}
}

func (s *separators) childByKeys(key []byte) int {
	lo, hi := 1, len(s.ends)
	for lo < hi {
		mid := int(uint(lo+hi) >> 1)
		if bytes.Compare(s.at(mid), key) <= 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}

// nextBytesOf returns the first eight bytes of key as a number, with zeros after a shorter key. A greater key never has
// a smaller number.
func nextBytesOf(key []byte) uint64 {
	if len(key) < 8 {
		var padded [8]byte
		copy(padded[:], key)
		key = padded[:]
	}
	return binary.BigEndian.Uint64(key)
}

// indexSeparators sets commonPrefix and nextBytes if they are missing.
func (s *separators) indexSeparators() {
	if s.nextBytes != nil || len(s.ends) < 2 {
		return
	}
	first, last := s.at(1), s.at(len(s.ends)-1)
	n := sharedPrefix(first, last)
	s.commonPrefix = first[:n]
	s.nextBytes = make([]uint64, len(s.ends))
	for i := 1; i < len(s.ends); i++ {
		s.nextBytes[i] = nextBytesOf(s.at(i)[n:])
	}
}

// share returns separators for another node, which use the same memory.
func (s *separators) share() separators {
	c := *s
	c.shared = true
	return c
}

// prepareChange copies shared memory and removes the index.
func (s *separators) prepareChange() {
	s.commonPrefix, s.nextBytes = nil, nil
	if s.shared {
		*s = separators{keys: bytes.Clone(s.keys), ends: slices.Clone(s.ends)}
	}
}

func (s *separators) push(key []byte) {
	s.prepareChange()
	s.keys = append(s.keys, key...)
	s.ends = append(s.ends, uint32(len(s.keys)))
}

// truncate removes all but the first n.
func (s *separators) truncate(n int) {
	s.commonPrefix, s.nextBytes = nil, nil
	s.keys, s.ends = s.keys[:s.ends[n-1]], s.ends[:n]
}

func (s *separators) insert(i int, key []byte) {
	s.prepareChange()
	from := uint32(0)
	if i > 0 {
		from = s.ends[i-1]
	}
	s.keys = append(s.keys[:from:from], append(append([]byte(nil), key...), s.keys[from:]...)...)
	s.ends = slices.Insert(s.ends, i, from)
	for j := i; j < len(s.ends); j++ {
		s.ends[j] += uint32(len(key))
	}
}

func (s *separators) remove(i int) {
	s.prepareChange()
	from := uint32(0)
	if i > 0 {
		from = s.ends[i-1]
	}
	n := s.ends[i] - from
	s.keys = append(s.keys[:from], s.keys[from+n:]...)
	s.ends = slices.Delete(s.ends, i, i+1)
	for j := i; j < len(s.ends); j++ {
		s.ends[j] -= n
	}
}
