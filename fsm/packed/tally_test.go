package packed

import (
	"bytes"
	"errors"
	"testing"
)

// TestTally ensures that the blocks of a table, including one with wide offsets, add up to its digest, and only in their order.
func TestTally(t *testing.T) {
	small, _ := Build(sample(500))
	editor := small.Edit()
	editor.Put([]byte("large"), make([]byte, 70_000))
	table := editor.Table()

	var tally Tally
	for block := range table.Blocks() {
		if err := tally.Append(block); err != nil {
			t.Fatal(err)
		}
		if err := tally.Append(block); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("a repeated block: %v", err)
		}
	}
	if tally.Len() != table.Len() || tally.Digest() != table.Digest() {
		t.Errorf("%d entries with the digest %v, want %d with %v", tally.Len(), tally.Digest(), table.Len(), table.Digest())
	}
}

// TestTally_Corrupt ensures that each flipped bit and each truncation of a block causes an error or another digest, and no panic.
func TestTally_Corrupt(t *testing.T) {
	table, _ := Build(sample(5))
	for block := range table.Blocks() {
		for bit := range 8 * len(block) {
			flipped := bytes.Clone(block)
			flipped[bit/8] ^= 1 << (bit % 8)
			for _, damaged := range [][]byte{flipped, block[:bit/8]} {
				var tally Tally
				if err := tally.Append(damaged); err == nil && tally.Digest() == table.Digest() {
					t.Fatalf("bit %d: the damage is not noticed", bit)
				}
			}
		}
	}
}
