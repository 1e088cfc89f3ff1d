package screen

import (
	"strings"
	"testing"
)

// TestEscapingWriter ensures that no control character reaches a terminal, however the text is split into writes.
func TestEscapingWriter(t *testing.T) {
	const text = "a\x1b[2J\u009b1m\x9b\x7f\r\tś€\xe9\n"
	const want = `a\u001b[2J\u009b1m\x9b\u007f\u000d` + "\tś€\xe9\n"
	for split := range len(text) {
		var out strings.Builder
		w := &escapingWriter{out: &out}
		w.Write([]byte(text[:split]))
		w.Write([]byte(text[split:]))
		if out.String() != want {
			t.Errorf("split at %d: got %q, want %q", split, out.String(), want)
		}
	}
}

// TestOneLine_C1 ensures that messages carry no C1 control character, encoded or raw.
func TestOneLine_C1(t *testing.T) {
	if got, want := OneLine("a\nb\u009bc\x9dd"), `a b\u009bc\x9dd`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestGrid_WideCell ensures that one wide cell is printed in full, and does not widen the other rows.
func TestGrid_WideCell(t *testing.T) {
	wide := strings.Repeat("x", 1000)
	g := NewGrid("KEY", "BEFORE", "AFTER")
	g.Add("a", wide, "1")
	g.Add("long key", "\x9b", "2")

	var out strings.Builder
	New(nil, &out, nil).PrintGrid(g)
	want := "KEY       BEFORE  AFTER\n" +
		"a         " + wide + "  1\n" +
		`long key  \x9b    2` + "\n"
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}
