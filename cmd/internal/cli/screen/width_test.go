package screen

import (
	"strings"
	"testing"
)

// TestPrintGrid_WideCharacters ensures that columns are aligned by what a terminal shows.
func TestPrintGrid_WideCharacters(t *testing.T) {
	grid := NewGrid("KEY", "VALUE")
	grid.Add("山田@x", "wide")
	grid.Add("jo\u0308rg", "combined")
	var out strings.Builder
	screen := New(nil, &out, &out)
	screen.PrintGrid(grid)

	const want = "KEY     VALUE\n山田@x  wide\njo\u0308rg    combined\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}
