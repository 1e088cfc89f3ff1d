package format0

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
)

func read(file []byte) (*state.State, error) {
	in, err := snapshot.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	if !Detect(in) {
		return nil, in.Invalid("another format")
	}
	_, s, err := Read(in)
	return s, err
}

// TestRead ensures that a raft snapshot of commit 77ef1c0 keeps the order of its cache, and that any damage is found.
func TestRead(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("../../testdata/format0.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	s, err := read(file)
	if err != nil {
		t.Fatal(err)
	}
	cache, _ := s.Table("cache")
	if order := bytes.Join(table.Order(cache).Keys(), nil); string(order) != "cab" {
		t.Errorf("the keys were written in the order %q", order)
	}
	for i := range file {
		flipped := bytes.Clone(file)
		flipped[i] ^= 0x10
		for _, damaged := range [][]byte{flipped, file[:i], append(bytes.Clone(file), file[i])} {
			if _, err := read(damaged); !errors.Is(err, snapshot.ErrInvalid) {
				t.Fatalf("damage at byte %d: %v", i, err)
			}
		}
	}
}
