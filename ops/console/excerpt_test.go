package console

import (
	"slices"
	"testing"
)

// TestSplitForDisplay ensures that a list is shown by recipient, and that no comma is added to another kind of value.
func TestSplitForDisplay(t *testing.T) {
	for value, want := range map[string][]string{
		"a@x.test b@x.test":           {"a@x.test", "b@x.test"},
		`root, "Doe, Jo" <jo@x.test>`: {"root", `"Doe, Jo" <jo@x.test>`},
		"secure match=x.test":         {"secure match=x.test"},
		"has left, ask jo@x.test":     {"has left, ask jo@x.test"},
	} {
		got := splitForDisplay(value)
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", value, got, want)
		}
	}
}
