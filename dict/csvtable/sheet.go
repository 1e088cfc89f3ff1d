package csvtable

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict/internal/colname"
)

// maxListedColumns limits the columns that a report names. A full export of Active Directory has about 150.
const maxListedColumns = 250

// A sheet is a sample that has been divided into title, header and data.
type sheet struct {
	header    sampleRow   // its line is 0 if there is none
	data      []sampleRow // the rows below
	titleEnds int         // the line of the last row above the data
}

// usedColumns returns the columns that have a name, or a cell in the sample that is not empty. There is at least one.
func (s sheet) usedColumns() []int {
	var used []int
	for _, row := range append([]sampleRow{s.header}, s.data...) {
		for column, cell := range row.cells {
			if cell != "" {
				used = append(used, column)
			}
		}
	}
	if used == nil {
		return []int{0}
	}
	slices.Sort(used)
	used = slices.Compact(used)
	// Inference compares columns with each other, which would take too long for a row of a million cells.
	return used[:min(len(used), maxInferredColumns)]
}

// sampleWidth returns the number of cells in the longest row.
func (s sheet) sampleWidth() int {
	width := len(s.header.cells)
	for _, row := range s.data {
		width = max(width, len(row.cells))
	}
	return width
}

// describeColumn returns a text such as `column 2 ("Target")`.
func (s sheet) describeColumn(column int) string {
	if name := s.header.cell(column); name != "" {
		return fmt.Sprintf("column %d (%.60q)", column+1, name)
	}
	return fmt.Sprintf("column %d", column+1)
}

func (s sheet) describeColumns(columns []int) string {
	var texts []string
	for _, column := range columns[:min(len(columns), maxListedColumns)] {
		texts = append(texts, s.describeColumn(column))
	}
	return strings.Join(texts, " + ")
}

// quoteCells lists the first cells of a row for a message.
func quoteCells(cells []string) string {
	const maxCells = 12
	var quoted []string
	for _, cell := range cells[:min(len(cells), maxCells)] {
		quoted = append(quoted, fmt.Sprintf("%.40q", cell))
	}
	if len(cells) > maxCells {
		quoted = append(quoted, "...")
	}
	return strings.Join(quoted, ", ")
}

// areNumberedAlike reports whether two columns have names such as "Member 1" and "Member 2".
func (s sheet) areNumberedAlike(a, b int) bool {
	stem := colname.Stem(s.header.cell(a))
	return stem != "" && stem == colname.Stem(s.header.cell(b))
}
