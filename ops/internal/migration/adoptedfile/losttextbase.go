package adoptedfile

// This file recovers a text base of which only the digest is known.
//
// The base has the entries that were imported from a table's database, and the text base has those that the table's text had at that time.
// Where the two disagree, there is an old difference, which an unattended merge must leave alone (see olddifference.go). Version 1.11 did
// not save the text base. If somebody edits the text before the upgraded agent has saved it, a new alias looks like an old difference.
//
// Each key on which the current text differs from the base is either an old difference or a new edit. The search applies combinations
// of those keys to the base, until the result has the known digest:
//
//	          base   text now   text base, if desk@ is the old difference
//	desk@     edda   olaf       olaf
//	press@    -      ann        -
//
// A digest is the sum of the hashes of all entries, so trying a combination takes only an addition.

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"postraft/fsm"
	"postraft/fsm/packed"
)

// maxCombinations keeps a search well below a second. It suffices for all combinations of 24 keys, or for any two among 5,000.
const maxCombinations = 1 << 24

// RecoverTextBase returns the text base that has textDigest, or nil if it cannot be found. That happens if the base is unknown, if a key of
// the old difference was edited again, or if both the old difference and the new edit are large.
func (e Edit) RecoverTextBase(textDigest string) *packed.Table {
	if e.Base == nil {
		return nil
	}
	oldDifferences := findOldDifferences(e.differences(), e.Base.Digest(), textDigest)
	textBase := withChanges(e.Base, slices.Values(oldDifferences))
	if textBase.Digest().String() != textDigest {
		return nil
	}
	return textBase
}

// differences returns the changes from the base to the file.
func (e Edit) differences() []fsm.Change {
	var changes []fsm.Change
	for change := range fsm.Diff(e.Base, e.File) {
		change.Key = bytes.Clone(change.Key) // The iterator may reuse its memory.
		changes = append(changes, change)
	}
	return changes
}

// findOldDifferences returns the differences that turn the digest of the base into textDigest, or nil if it finds none.
func findOldDifferences(differences []fsm.Change, baseDigest packed.Digest, textDigest string) []fsm.Change {
	var wanted packed.Digest
	decoded, _ := hex.DecodeString(textDigest) // A damaged digest matches no combination.
	copy(wanted[:], decoded)

	// Each term is what one difference adds to the digest.
	terms := make([]uint64, len(differences))
	var sumOfAll uint64
	for i, difference := range differences {
		terms[i] = entryHash(difference.Key, difference.New) - entryHash(difference.Key, difference.Old)
		sumOfAll += terms[i]
	}
	sumOfOld := lowHalf(wanted) - lowHalf(baseDigest)
	maxSize := largestSearchableSubset(len(terms))

	// Usually either the old difference or the new edit is small, and the one determines the other.
	if oldPositions, found := findSubset(terms, sumOfOld, maxSize); found {
		var old []fsm.Change
		for _, position := range oldPositions {
			old = append(old, differences[position])
		}
		return old
	}
	if newPositions, found := findSubset(terms, sumOfAll-sumOfOld, maxSize); found {
		old := slices.Clone(differences)
		for _, position := range slices.Backward(newPositions) {
			old = slices.Delete(old, position, position+1)
		}
		return old
	}
	return nil
}

// largestSearchableSubset returns the size up to which the subsets of termCount terms are no more than maxCombinations.
func largestSearchableSubset(termCount int) int {
	subsetsOfSize := 1 // Only the empty set has the size 0.
	total := 1
	for size := 1; size <= termCount; size++ {
		subsetsOfSize = subsetsOfSize * (termCount - size + 1) / size
		total += subsetsOfSize
		if total > maxCombinations {
			return size - 1
		}
	}
	return termCount
}

// findSubset returns the ascending positions of at most maxSize terms that add up to sum.
func findSubset(terms []uint64, sum uint64, maxSize int) (positions []int, found bool) {
	if sum == 0 || maxSize == 0 {
		return nil, sum == 0
	}
	for last, term := range terms {
		if earlier, found := findSubset(terms[:last], sum-term, maxSize-1); found {
			return append(earlier, last), true
		}
	}
	return nil, false
}

// entryHash returns what an entry adds to the low half of a digest. A nil value stands for a missing entry, which adds nothing.
func entryHash(key, value []byte) uint64 {
	if value == nil {
		return 0
	}
	oneEntry := func(yield func(key, value []byte) bool) { yield(key, value) }
	return lowHalf(packed.DigestOf(oneEntry))
}

// lowHalf returns the low 64 bits of a digest. They suffice for the search, because the result is checked against the whole digest.
func lowHalf(digest packed.Digest) uint64 {
	return binary.LittleEndian.Uint64(digest[:])
}
