package entrycmd

import "testing"

// TestHasAliasColon ensures that a name from an alias file is told from the keys in which a colon is meant.
func TestHasAliasColon(t *testing.T) {
	for key, want := range map[string]bool{"abuse:": true, "owner-list:": true, "abuse": false, "2001:db8::": false, "[mx]:25": false} {
		if got := hasAliasColon(key); got != want {
			t.Errorf("%s: got %t", key, got)
		}
	}
}
