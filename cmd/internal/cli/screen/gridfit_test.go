package screen

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestGrid_Fit ensures that random grids fit their width, and keep every word whole.
func TestGrid_Fit(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		g := NewGrid("NAME", "SOURCE", "EVERY", "READER", "STATE")
		var words []string
		cell := func(count int) string {
			for range count {
				words = append(words, strings.Repeat(string(rune('a'+len(words)%26)), 1+random.IntN(45)))
			}
			return strings.Join(words[len(words)-count:], " ")
		}
		for range 3 {
			g.Add(cell(1), cell(1+random.IntN(3)), cell(1), cell(1), cell(1+random.IntN(12)))
		}

		width := 80 + random.IntN(21)
		text := strings.Join(g.fit(width), "\n")
		lines := strings.Split(text, "\n")
		shown := strings.Fields(text)
		isLost := func(word string) bool { return !slices.Contains(shown, word) }
		isTooWide := func(line string) bool { return len(line) > width }
		if slices.ContainsFunc(lines, isTooWide) || slices.ContainsFunc(words, isLost) {
			t.Fatalf("in %d columns:\n%s", width, text)
		}
	}
}
