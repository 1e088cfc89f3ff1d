package fsm

import (
	"bytes"
	"errors"
	"os"
	"testing"
)

// TestFormat0 ensures that a raft snapshot of commit 77ef1c0 keeps the order of its cache, and that any damage is found.
func TestFormat0(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("testdata/format0.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	s, err := ReadSnapshot(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	order := ""
	for _, key := range s.State.tables["cache"].cache.byNumber.All() {
		order += string(key)
	}
	if order != "cab" {
		t.Errorf("the keys were written in the order %q", order)
	}
	for i := range file {
		flipped := bytes.Clone(file)
		flipped[i] ^= 0x10
		for _, damaged := range [][]byte{flipped, file[:i], append(bytes.Clone(file), file[i])} {
			if _, err := ReadSnapshot(bytes.NewReader(damaged)); !errors.Is(err, ErrBadSnapshot) {
				t.Fatalf("damage at byte %d: %v", i, err)
			}
		}
	}
}
