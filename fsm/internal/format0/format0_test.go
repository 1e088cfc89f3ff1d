package format0

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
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

// TestWrite ensures that entries and settings are read back.
func TestWrite(t *testing.T) {
	t.Parallel()
	written := state.New(9, 2, map[string]*table.Table{
		"empty":   table.New(&packed.Table{}, dict.TypeHash, 3, dict.Settings{}),
		"virtual": table.New(packedtest.Table(map[string]string{"k": "v"}), dict.TypeHash, 5, dict.Settings{MaxRemoval: 7}),
	})
	var file bytes.Buffer
	if err := Write(&file, written, snapshot.Header{}); err != nil {
		t.Fatal(err)
	}
	got, err := read(file.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if got.Index != 9 || got.Term != 2 || !slices.Equal(got.Tables(), written.Tables()) {
		t.Errorf("got %+v at index %d of term %d", got.Tables(), got.Index, got.Term)
	}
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
