package store

import (
	"errors"
	"testing"
)

// TestStable_Vote ensures that a crash between raft's two writes does not turn an earlier vote into one of the new term.
func TestStable_Vote(t *testing.T) {
	dir, termKey, candidateKey := t.TempDir(), []byte("LastVoteTerm"), []byte("LastVoteCand")
	s := openSmall(t, dir, nil)
	err := errors.Join(s.Stable.SetUint64(termKey, 2), s.Stable.Set(candidateKey, []byte("x")), s.Stable.SetUint64(termKey, 3), s.Close())
	if err != nil {
		t.Fatal(err)
	}
	s = openSmall(t, dir, nil)
	term, _ := s.Stable.GetUint64(termKey)
	if candidate, _ := s.Stable.Get(candidateKey); term != 2 || string(candidate) != "x" {
		t.Errorf("voted for %q in term %d", candidate, term)
	}
}
