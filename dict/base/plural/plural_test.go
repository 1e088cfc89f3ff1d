package plural_test

import (
	"testing"

	"postraft/dict/base/plural"
)

// TestCount ensures that only the number 1 takes the singular.
func TestCount(t *testing.T) {
	for n, want := range []string{"0 entries", "1 entry", "2 entries"} {
		if got := plural.Count(n, "entry", "entries"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
