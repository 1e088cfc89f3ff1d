package cli

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// maxColumnWidth is the width of the widest cell that other rows are padded to. A wider cell is printed in full, and shifts
	// only the rest of its own row.
	maxColumnWidth = 100

	columnGap = 2
)

// A grid is text output in aligned columns.
//
// Packages such as text/tabwriter pad every row to the widest cell. One alias with a thousand members would then make all rows unreadable.
type grid struct {
	rows [][]string
}

// newGrid returns a grid with a row of headings.
func newGrid(headings ...string) *grid {
	return &grid{rows: [][]string{headings}}
}

// add appends a row. The cells are formatted as by fmt.Print.
func (g *grid) add(cells ...any) {
	row := make([]string, len(cells))
	for i, cell := range cells {
		row[i] = escapeControls(fmt.Sprint(cell))
	}
	g.rows = append(g.rows, row)
}

// dropColumns removes the columns with these headings.
func (g *grid) dropColumns(headings ...string) {
	for _, heading := range headings {
		column := slices.Index(g.rows[0], heading)
		for i, row := range g.rows {
			g.rows[i] = slices.Delete(row, column, column+1)
		}
	}
}

// widths returns the width of each column. The last cell of a row is not padded, so it does not count.
func (g *grid) widths() map[int]int {
	widths := map[int]int{}
	for _, row := range g.rows {
		for column, cell := range row {
			width := utf8.RuneCountInString(cell)
			if column < len(row)-1 && width <= maxColumnWidth {
				widths[column] = max(widths[column], width)
			}
		}
	}
	return widths
}

func (a *app) printGrid(g *grid) {
	widths := g.widths()
	out := bufio.NewWriterSize(a.stdout, outputBufferSize)
	for _, row := range g.rows {
		for column, cell := range row {
			out.WriteString(cell)
			if column < len(row)-1 {
				padding := max(0, widths[column]-utf8.RuneCountInString(cell))
				out.WriteString(strings.Repeat(" ", padding+columnGap))
			}
		}
		out.WriteByte('\n')
	}
	out.Flush()
}
