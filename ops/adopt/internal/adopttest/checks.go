package adopttest

import (
	"fmt"
	"os"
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

// WantEqual fails a test unless two values are equal.
func WantEqual[T comparable](t *testing.T, name string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %#v\nwant %#v", name, got, want)
	}
}

// WantList fails a test unless two lists have equal elements in the same order. Nil equals an empty list.
func WantList[T comparable](t *testing.T, name string, got, want []T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got %#v\nwant %#v", name, got, want)
	}
}

// WantFailure fails a test unless there is an error with exactly this message.
func WantFailure(t *testing.T, err error, message string) {
	t.Helper()
	if err == nil || err.Error() != message {
		t.Errorf("the error:\n got %v\nwant %s", err, message)
	}
}

// WantRecorded fails a test at the first line in which a text differs from the file with its recording. With UPDATE_GOLDEN=1
// in the environment, it first writes the text to that file.
func WantRecorded(t *testing.T, path, text string) {
	t.Helper()
	if os.Getenv("UPDATE_GOLDEN") != "" {
		Must(t, os.WriteFile(path, []byte(text), 0o644))
	}
	recorded, err := os.ReadFile(path)
	Must(t, err)

	got := strings.Split(text, "\n")
	want := strings.Split(string(recorded), "\n")
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("%s:%d:\n got %s\nwant %s", path, i+1, got[i], want[i])
		}
	}
	WantEqual(t, "the number of lines", len(got), len(want))
}
