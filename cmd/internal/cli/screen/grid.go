package screen

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
)

const (
	// maxColumnWidth is the width of the widest cell that other rows are padded to. A wider cell is printed in full, and shifts
	// only the rest of its own row.
	maxColumnWidth = 100

	columnGap = 2
)

// A Grid is text output in aligned columns.
//
// Packages such as text/tabwriter pad every row to the widest cell. One alias with a thousand members would then make all rows unreadable.
type Grid struct {
	rows [][]string
}

// NewGrid returns a grid with a row of headings.
func NewGrid(headings ...string) *Grid {
	return &Grid{rows: [][]string{headings}}
}

// Add appends a row. The cells are formatted as by fmt.Print.
func (g *Grid) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = EscapeControls(fmt.Sprint(cell))
	}
	g.rows = append(g.rows, row)
}

// DropColumns removes the columns with these headings.
func (g *Grid) DropColumns(headings ...string) {
	for _, heading := range headings {
		column := slices.Index(g.rows[0], heading)
		for i, row := range g.rows {
			g.rows[i] = slices.Delete(row, column, column+1)
		}
	}
}

// widths returns the width of each column. The last cell of a row is not padded, so it does not count.
func (g *Grid) widths() map[int]int {
	widths := map[int]int{}
	for _, row := range g.rows {
		for column, cell := range row {
			width := displayWidth(cell)
			if column < len(row)-1 && width <= maxColumnWidth {
				widths[column] = max(widths[column], width)
			}
		}
	}
	return widths
}

// PrintGrid prints a grid on standard output, with one line for each row, however wide that is.
func (s *Screen) PrintGrid(g *Grid) {
	widths := g.widths()
	out := bufio.NewWriterSize(s.Out, outputBufferSize)
	for _, row := range g.rows {
		for column, cell := range row {
			out.WriteString(cell)
			if column < len(row)-1 {
				padding := max(0, widths[column]-displayWidth(cell))
				out.WriteString(strings.Repeat(" ", padding+columnGap))
			}
		}
		out.WriteByte('\n')
	}
	out.Flush()
}
