package lint_test

import (
	"slices"
	"testing"

	"postraft/ops/check/internal/checktest"
)

// TestReview_Causes ensures that two entries with the same mistake have the same cause, and that a different mistake has another.
func TestReview_Causes(t *testing.T) {
	t.Parallel()
	causeOf := func(write string) string {
		problems := checktest.Hosting().Review(t, write).Problems
		if len(problems) == 0 || len(problems[0].Causes()) != 1 {
			t.Fatalf("%s: got %+v, want one cause", write, problems)
		}
		return problems[0].Causes()[0].Text
	}
	var causes []string
	for first, second := range map[string]string{
		"transport a.example smpt:[a]":            "transport b.example smpt:[b]",
		"transport a.example lmpt:[a]":            "transport b.example lmpt:[b]",
		"transport a.example smtp:[bad":           "transport b.example smtp:[bad",
		"transport a.example smtp:[127.0.0.1]":    "transport b.example smtp:[127.0.0.1]",
		"aliases *@mail.example amy@mail.example": "aliases *@other.example amy@mail.example",
	} {
		cause := causeOf(first)
		if cause != causeOf(second) || slices.Contains(causes, cause) {
			t.Errorf("%s has the cause %q, and %s has %q", first, cause, second, causeOf(second))
		}
		causes = append(causes, cause)
	}
}
