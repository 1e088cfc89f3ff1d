package screen

import (
	"strings"
	"testing"
)

// TestScreen_HoldWarnings ensures that a warning which is held back is neither lost nor repeated, and precedes a question and an undo.
func TestScreen_HoldWarnings(t *testing.T) {
	var out strings.Builder
	s := New(strings.NewReader("yes\n"), &out, &out)

	s.HoldWarnings()
	s.Warnf("first")
	s.Printf("result")
	s.TellResult("", "undo")
	s.Warnf("second")

	s.HoldWarnings()
	s.Warnf("third")
	if err := s.Confirm("Continue?"); err != nil {
		t.Fatal(err)
	}
	s.ReleaseWarnings()

	const want = "result\n\npostraft: warning: first\n\nundo\npostraft: warning: second\npostraft: warning: third\nContinue? Type yes: "
	if out.String() != want {
		t.Errorf("got %q", &out)
	}
}
