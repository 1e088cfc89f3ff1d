package adopttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Must ends a test after an error.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// WantError fails a test unless an error contains a text. If the text is empty, there must be no error.
func WantError(t *testing.T, name string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("%s: got the error %v, want %q", name, err, text)
	}
}

// WantLines fails a test unless there is one line for each text, and contains it.
func WantLines(t *testing.T, name string, lines []string, texts ...string) {
	t.Helper()
	if !slices.EqualFunc(lines, texts, strings.Contains) {
		t.Errorf("%s:\n got %q\nwant %q", name, lines, texts)
	}
}
