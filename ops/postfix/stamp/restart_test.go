package stamp_test

import (
	"testing"

	"postraft/ops/postfix/stamp"
)

// TestWithoutRestartClass ensures that only postraft's own class is removed, wherever it stands.
func TestWithoutRestartClass(t *testing.T) {
	for classes, want := range map[string]string{
		"postraft_restart":                      "",
		"postraft_restart, a,b":                 "a,b",
		"a postraft_restart b":                  "a b",
		"my_postraft_restart, postraft_restart": "my_postraft_restart",
		"a, b":                                  "a, b",
	} {
		if got := stamp.WithoutRestartClass(classes); got != want {
			t.Errorf("%q: got %q, want %q", classes, got, want)
		}
	}
}
