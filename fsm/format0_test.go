package fsm

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
)

func readFormat0File(file []byte) (*state.State, error) {
	in, err := snapshot.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	if !isFormat0(in) {
		return nil, in.Invalid("another format")
	}
	_, s, err := readFormat0(in)
	return s, err
}

// TestReadFormat0 ensures that a raft snapshot of commit 77ef1c0 keeps the order of its cache, and that any damage is found.
func TestReadFormat0(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("testdata/format0.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	s, err := readFormat0File(file)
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
			if _, err := readFormat0File(damaged); !errors.Is(err, snapshot.ErrInvalid) {
				t.Fatalf("damage at byte %d: %v", i, err)
			}
		}
	}
}
