package verify

import (
	"testing"
)

// TestCheck_InterpretForServer ensures that equal answers of a server count only if some of them are values.
func TestCheck_InterpretForServer(t *testing.T) {
	for found, want := range map[int]bool{0: false, 1: true} {
		check := &Check{Keys: 10, Found: found}
		check.interpretForServer()
		if check.Equal() != want {
			t.Errorf("with %d values: %+v", found, check)
		}
	}
}

// TestParsePair_UnknownType ensures that a mistyped table is refused on either side.
func TestParsePair_UnknownType(t *testing.T) {
	for _, word := range []string{"hsah:/v=v", "hash:/v=>hsah:/w"} {
		if pair, err := ParsePair(word); err == nil {
			t.Errorf("%s: got %+v", word, pair)
		}
	}
}
