// Package bitset implements sets of small integers.
package bitset

import "math/bits"

// A Set holds integers from 0 up to the size that it was made for.
type Set []uint64

// New returns an empty set for the integers below size.
func New(size int) Set { return make(Set, size/64+1) }

// Has reports whether i is in the set.
func (s Set) Has(i int32) bool { return s[i>>6]&(1<<(i&63)) != 0 }

// Add puts i into the set.
func (s Set) Add(i int32) { s[i>>6] |= 1 << (i & 63) }

// Next returns the smallest member that is at least from, or -1 if there is none. from may equal the size of the set.
func (s Set) Next(from int32) int32 {
	if rest := s[from>>6] >> (from & 63); rest != 0 {
		return from + int32(bits.TrailingZeros64(rest))
	}
	for word := int(from>>6) + 1; word < len(s); word++ {
		if s[word] != 0 {
			return int32(word<<6 + bits.TrailingZeros64(s[word]))
		}
	}
	return -1
}
