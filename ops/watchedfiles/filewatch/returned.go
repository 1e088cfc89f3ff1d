package filewatch

// A file that keeps changing is imported from samples, and a deletion in one sample takes effect if the next sample confirms it (busy.go).
// Counting the missing entries is not enough for that. A script that deletes one user after another, and appends each of them again,
// leaves exactly one entry missing in every sample:
//
//	table           ann bob carl
//	first sample        bob carl
//	second sample   ann     carl
//
// This file notices that ann has returned, so that the first sample is not imported.

import (
	"bytes"
	"hash/fnv"
	"iter"
	"net/netip"
	"slices"

	"postraft/dict"
)

// A keyHashes has the hashes of the keys of one version. It takes much less memory than the version, and a collision only delays an import.
type keyHashes []uint64

func hashKeys(v *version) keyHashes {
	hashes := make(keyHashes, 0, v.file.Len())
	for key := range keysOf(v) {
		hashes = append(hashes, hashKey(key))
	}
	return hashes
}

func hashKey(key []byte) uint64 {
	hash := fnv.New64a()
	hash.Write(key)
	return hash.Sum64()
}

// keysOf returns the keys of a version. For a pattern table, whose entries are its lines, it returns the first word of each line.
func keysOf(v *version) iter.Seq[[]byte] {
	isPattern := dict.IsPattern(v.options.Type)
	return func(yield func([]byte) bool) {
		for key, value := range v.file.All() {
			if isPattern {
				key = firstWord(value)
			}
			if !yield(key) {
				return
			}
		}
	}
}

func firstWord(line []byte) []byte {
	if end := bytes.IndexAny(line, dict.Blanks); end >= 0 {
		return line[:end]
	}
	return line
}

// hasReturnedKey reports whether one of the imported keys is missing from the first sample, and present in the second.
//
// IP addresses do not count. An attacker is often banned again right after a ban has ended, and that must not hold up the other bans.
func hasReturnedKey(imported keyHashes, first, second *version) bool {
	inFirst := hashKeys(first)
	slices.Sort(inFirst)

	onlyInSecond := map[uint64]bool{}
	for key := range keysOf(second) {
		hash := hashKey(key)
		_, isInFirst := slices.BinarySearch(inFirst, hash)
		if !isInFirst && !isAddressOrNetwork(key) {
			onlyInSecond[hash] = true
		}
	}
	return slices.ContainsFunc(imported, func(hash uint64) bool { return onlyInSecond[hash] })
}

func isAddressOrNetwork(key []byte) bool {
	address, _, _ := bytes.Cut(key, []byte("/"))
	_, err := netip.ParseAddr(string(bytes.Trim(address, "[]")))
	return err == nil
}
