package copytable

import (
	"encoding/base64"
	"encoding/binary"
	"iter"
	"slices"
)

// A copy has two large sets of hashes. Each is stored in buckets, one entry for all hashes that begin with the same bits. So a lookup
// decodes only a few dozen hashes, and a change rewrites only as many.

// The prefixes of the keys of the buckets.
const (
	WordsPrefix  = "{words}"
	ProofsPrefix = "{proofs}"
)

const (
	bucketBits = 12
	hashBytes  = 8
)

// A Set is a sorted list of distinct hashes.
type Set []uint64

// An Index gives access to a Set that need not be in memory as a whole.
type Index interface {
	// Near returns a part of the set that has all hashes in the bucket of the given one. It is valid until the next call.
	Near(hash uint64) Set
}

// Near implements Index.
func (s Set) Near(uint64) Set {
	return s
}

// Contains reports whether the set has a hash.
func (s Set) Contains(hash uint64) bool {
	_, found := slices.BinarySearch(s, hash)
	return found
}

// Buckets yields the entries that store a set under a prefix.
func (s Set) Buckets(prefix string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		var packed []byte
		for i, hash := range s {
			packed = binary.BigEndian.AppendUint64(packed, hash)
			if i+1 < len(s) && bucketOf(s[i+1]) == bucketOf(hash) {
				continue
			}
			if !yield(string(appendBucketKey(nil, prefix, hash)), base64.RawStdEncoding.EncodeToString(packed)) {
				return
			}
			packed = packed[:0]
		}
	}
}

// AppendBucket adds the hashes in the value of an entry to a set. The buckets must come in the order of their keys.
func (s Set) AppendBucket(value string) Set {
	packed, _ := base64.RawStdEncoding.DecodeString(value)
	return s.appendPacked(packed)
}

func (s Set) appendPacked(packed []byte) Set {
	for hash := range slices.Chunk(packed[:len(packed)-len(packed)%hashBytes], hashBytes) {
		s = append(s, binary.BigEndian.Uint64(hash))
	}
	return s
}

func bucketOf(hash uint64) uint64 {
	return hash >> (64 - bucketBits)
}

// appendBucketKey appends the key of the entry for a hash, which has the number of its bucket as three hexadecimal digits.
func appendBucketKey(dst []byte, prefix string, hash uint64) []byte {
	const digits = "0123456789abcdef"
	bucket := bucketOf(hash)
	dst = append(dst, prefix...)
	return append(dst, digits[bucket>>8], digits[bucket>>4&0xf], digits[bucket&0xf])
}

// A storedSet implements Index for the entries of a copy.
type storedSet struct {
	prefix string
	get    func(key []byte) []byte

	// These are the buffers of Near.
	key    []byte
	packed []byte
	bucket Set
}

func (s *storedSet) Near(hash uint64) Set {
	s.key = appendBucketKey(s.key[:0], s.prefix, hash)
	s.packed, _ = base64.RawStdEncoding.AppendDecode(s.packed[:0], s.get(s.key))
	s.bucket = s.bucket[:0].appendPacked(s.packed)
	return s.bucket
}
