package store

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// TestDecode_WrongEntry ensures that an entry is refused if any byte is wrong, or if it is intact but has another index.
func TestDecode_WrongEntry(t *testing.T) {
	encoded := appendEntry(nil, &raft.Log{Index: 7, Term: 2, Data: []byte("data")})
	var log raft.Log
	if err := decode(encoded, 7, &log); err != nil {
		t.Fatal(err)
	}
	if err := decode(encoded, 8, &log); !errors.Is(err, ErrDamaged) {
		t.Errorf("in the place of another entry: %v", err)
	}
	for i := range encoded {
		encoded[i] ^= 1
		if err := decode(encoded, 7, &log); !errors.Is(err, ErrDamaged) {
			t.Errorf("with a wrong bit in byte %d: %v", i, err)
		}
		encoded[i] ^= 1
	}
}
