package cli

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/fsm"
)

// TestGrid_Fit ensures that random grids fit their width, and keep every word whole.
func TestGrid_Fit(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		g := newGrid("NAME", "SOURCE", "EVERY", "READER", "STATE")
		var words []string
		cell := func(count int) string {
			for range count {
				words = append(words, strings.Repeat(string(rune('a'+len(words)%26)), 1+random.IntN(45)))
			}
			return strings.Join(words[len(words)-count:], " ")
		}
		for range 3 {
			g.add(cell(1), cell(1+random.IntN(3)), cell(1), cell(1), cell(1+random.IntN(12)))
		}

		width := 80 + random.IntN(21)
		text := strings.Join(g.fit(width), "\n")
		lines := strings.Split(text, "\n")
		shown := strings.Fields(text)
		isTooWide := func(line string) bool { return len(line) > width }
		if slices.ContainsFunc(lines, isTooWide) || len(without(words, shown)) > 0 {
			t.Fatalf("in %d columns:\n%s", width, text)
		}
	}
}

// TestDescribeEntryChange ensures that only a list of recipients is shown by its differences.
func TestDescribeEntryChange(t *testing.T) {
	for _, test := range []struct{ before, after, want string }{
		{before: "a@x, b@x", after: "b@x,c@x d@x", want: "added c@x, d@x; removed a@x"},
		{before: "root", after: "root, ann", want: "added ann"},
		{before: "a@x, b@x", after: "b@x, a@x", want: "b@x, a@x (was a@x, b@x)"},
		{before: "a@x", after: "b@x", want: "b@x (was a@x)"},
		{before: "REJECT no, thanks", after: "REJECT no, never", want: "REJECT no, never (was REJECT no, thanks)"},
	} {
		change := fsm.Change{Key: []byte("k"), Old: []byte(test.before), New: []byte(test.after)}
		if got := describeEntryChange(change, time.Now()); got != "changed k: "+test.want {
			t.Errorf("%q to %q: got %q", test.before, test.after, got)
		}
	}
}
