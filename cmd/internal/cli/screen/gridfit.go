package screen

// This file fits a grid to a terminal. A cell for which its row has no room becomes a detail, which is a labelled line below the row:
//
//	TABLE    EVERY  STATE
//	aliases  2s     follows
//	    source   mysql:/etc/postfix/sql/virtual_alias_maps.cf
//
// A pipe gets the plain grid, with one line for each row.

import (
	"fmt"
	"slices"
	"strings"
)

// minLastColumn is the room that the other columns must leave for the last one, unless that needs less.
const minLastColumn = 24

// A detail is a line below a row of a grid.
type detail struct {
	label string
	text  string
}

// PrintFittedGrid is PrintGrid for a grid with headings whose rows may be wider than a terminal.
func (s *Screen) PrintFittedGrid(g *Grid) {
	width := s.ResultWidth()
	if width == 0 {
		s.PrintGrid(g)
		return
	}
	for _, line := range g.fit(width) {
		s.Printf("%s", line)
	}
}

// fit returns the text of a grid with headings in at most width columns. Only a word that is longer than a line can exceed that.
func (g *Grid) fit(width int) []string {
	widths := make([]int, len(g.rows[0]))
	for _, row := range g.rows {
		for column, cell := range row {
			widths[column] = max(widths[column], Columns(cell))
		}
	}
	last := len(widths) - 1
	kept := keptColumns(widths, width)

	var lines []string
	for number, row := range g.rows {
		var start string
		var moved []detail
		for column, cell := range row[:last] {
			if slices.Contains(kept, column) {
				start += cell + strings.Repeat(" ", widths[column]-Columns(cell)+columnGap)
			} else if number > 0 && cell != Dash && cell != "" {
				moved = append(moved, g.asDetail(column, cell))
			}
		}

		line := wrapMessage(start, row[last], width)
		isTooWide := func(part string) bool { return Columns(part) > width }
		if number > 0 && slices.ContainsFunc(strings.Split(line, "\n"), isTooWide) {
			line = strings.TrimRight(start, " ")
			moved = append(moved, g.asDetail(last, row[last]))
		}
		if strings.TrimSpace(line) != "" {
			lines = append(lines, strings.TrimRight(line, " "))
		}
		for _, d := range moved {
			lines = append(lines, wrapMessage(fmt.Sprintf("    %-7s  ", d.label), d.text, width))
		}
	}
	return lines
}

func (g *Grid) asDetail(column int, cell string) detail {
	return detail{label: strings.ToLower(g.rows[0][column]), text: cell}
}

// keptColumns returns the columns before the last one that stay in their rows. The widest ones leave until the others fit. The first
// one stays, because it names its row.
func keptColumns(widths []int, width int) []int {
	last := len(widths) - 1
	needed := min(widths[last], minLastColumn)
	var kept []int
	for column := range last {
		kept = append(kept, column)
		needed += widths[column] + columnGap
	}
	for needed > width && len(kept) > 1 {
		widest := slices.MaxFunc(kept[1:], func(a, b int) int { return widths[a] - widths[b] })
		kept = slices.DeleteFunc(kept, func(column int) bool { return column == widest })
		needed -= widths[widest] + columnGap
	}
	return kept
}
