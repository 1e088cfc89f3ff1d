package adoptedfile

// This file recovers a text base of which only the digest is known.
//
// The base has the entries that were imported from a table's database, and the text base has those that the table's text had at that time.
// Where the two disagree, there is an old difference, which an unattended merge must leave alone (see olddifference.go). Version 1.11 did
// not save the text base. If somebody edits the text before the upgraded agent has saved it, a new alias looks like an old difference.
//
// Each key on which the current text differs from the base is either an old difference or a new edit. The search applies each combination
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

// maxSearchedKeys keeps the search well below a second, because each key doubles the number of combinations.
const maxSearchedKeys = 24

// RecoverTextBase returns the text base that has textDigest. e.Base must not be nil.
//
// The search fails if too many keys differ, or if a key of the old difference was edited again. The result is then the text without its
// additions. A merge therefore still adds the new aliases, whose mail would otherwise be rejected, and changes or deletes nothing.
func (e Edit) RecoverTextBase(textDigest string) *packed.Table {
	differences := e.differences()
	if len(differences) > maxSearchedKeys {
		return withoutAdditions(e.File, differences)
	}
	oldDifferences := findOldDifferences(differences, e.Base.Digest(), textDigest)
	textBase := withChanges(e.Base, slices.Values(oldDifferences))
	if textBase.Digest().String() != textDigest {
		return withoutAdditions(e.File, differences)
	}
	return textBase
}

// withoutAdditions returns the text without the keys that the differences add.
func withoutAdditions(text *packed.Table, differences []fsm.Change) *packed.Table {
	editor := text.Edit()
	for _, difference := range differences {
		isAddition := difference.Old == nil
		if isAddition {
			editor.Delete(difference.Key)
		}
	}
	return editor.Table()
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

// findOldDifferences returns the differences that turn the digest of the base into textDigest, or nil if no combination does.
func findOldDifferences(differences []fsm.Change, baseDigest packed.Digest, textDigest string) []fsm.Change {
	var wanted packed.Digest
	decoded, _ := hex.DecodeString(textDigest) // A damaged digest matches no combination.
	copy(wanted[:], decoded)

	// Each term is what one difference adds to the digest.
	terms := make([]uint64, len(differences))
	for i, difference := range differences {
		terms[i] = entryHash(difference.Key, difference.New) - entryHash(difference.Key, difference.Old)
	}
	positions, _ := findSubset(terms, lowHalf(wanted)-lowHalf(baseDigest))
	var old []fsm.Change
	for _, position := range positions {
		old = append(old, differences[position])
	}
	return old
}

// findSubset returns the positions of some terms that add up to sum.
func findSubset(terms []uint64, sum uint64) (positions []int, found bool) {
	if sum == 0 || len(terms) == 0 {
		return nil, sum == 0
	}
	last := len(terms) - 1
	if positions, found := findSubset(terms[:last], sum-terms[last]); found {
		return append(positions, last), true
	}
	return findSubset(terms[:last], sum)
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
