package spelling_test

import (
	"slices"
	"testing"

	"postraft/dict/base/spelling"
)

// TestDistance ensures that each kind of typing error counts once, and that counting stops at the limit.
func TestDistance(t *testing.T) {
	const limit = 3
	for typed, want := range map[string]int{
		"example":  0,
		"exmaple":  1,
		"exampel":  1,
		"exmple":   1,
		"exaample": 1,
		"ezample":  1,
		"ezampel":  2,
		"other":    limit,
		"":         limit,
	} {
		if got := spelling.Distance(typed, "example", limit); got != want {
			t.Errorf("Distance(%q) = %d, want %d", typed, got, want)
		}
	}
}

// TestVariants ensures that the variants of a word include each kind of typing error, and have at most one.
func TestVariants(t *testing.T) {
	variants := slices.Collect(spelling.Variants("carol"))
	for _, want := range []string{"acrol", "carlo", "caro", "carole", "karol"} {
		if !slices.Contains(variants, want) {
			t.Errorf("%s is missing", want)
		}
	}
	for _, variant := range variants {
		if spelling.Distance("carol", variant, 2) > 1 {
			t.Errorf("%s has more than one error", variant)
		}
	}
}

// TestClosest ensures that only a close word is suggested, whatever its case.
func TestClosest(t *testing.T) {
	words := []string{"OK", "REJECT", "REDIRECT"}
	for typed, want := range map[string]string{"rejcet": "REJECT", "Redirct": "REDIRECT", "allow": ""} {
		if got := spelling.Closest(typed, words); got != want {
			t.Errorf("Closest(%q) = %q, want %q", typed, got, want)
		}
	}
}
