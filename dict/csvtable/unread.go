package csvtable

// The layout of a CSV file says which columns hold the key, the value and the other fields. This file watches the remaining columns, so
// that no data is lost silently.
//
// Suppose that the layout was inferred from the first rows, and that the column "Member 9" has its first address in row 5000. The import
// then fails at that row. If the user has chosen the columns, the import continues, and its report lists the column as not read.

import (
	"fmt"
	"slices"

	"postraft/dict/internal/colname"
)

// An unreadTracker records what kind of content each unread column has. It must see every row.
type unreadTracker struct {
	layout   *layout
	contents []content // by column: the most significant kind of cell so far
	isRead   []bool    // by column

	// hasHosts says that the keys or the values are host names. Only then do other host names matter.
	hasHosts bool
}

func newUnreadTracker(l *layout) *unreadTracker {
	t := &unreadTracker{layout: l}
	t.grow(len(l.header.cells))
	for _, set := range l.columns[:noteField] {
		if len(set) > 0 && l.contentIn(set.first()) == hostContent {
			t.hasHosts = true
		}
	}
	return t
}

// grow extends the slices to a row with this number of columns.
func (t *unreadTracker) grow(width int) {
	for column := len(t.contents); column < width; column++ {
		t.contents = append(t.contents, noContent)
		t.isRead = append(t.isRead, t.layout.columns.has(column))
	}
}

// add takes the next row. It returns a *dict.FormatError if an inferred layout would drop addresses or dates.
func (t *unreadTracker) add(rec record) error {
	t.grow(len(rec.cells))
	for column, cell := range rec.cells {
		if t.isRead[column] || len(cell) == 0 || t.matters(t.contents[column]) {
			continue
		}
		kind := contentOf(string(cell))
		t.contents[column] = max(t.contents[column], kind)
		if !t.layout.isInferred || !t.matters(kind) {
			continue
		}
		if kind == dateContent && t.layout.hasRole(column, colname.Timestamp) {
			continue // A date under a name such as "Created" is no expiry.
		}
		cause := fmt.Sprintf("the CSV %s has %s, but would not be read", t.layout.describeColumn(column), kind)
		return formatError(rec.line, cause, t.layout.withRow(rec).extensions(column)...)
	}
	return nil
}

// matters reports whether a table may be wrong without a column of that content. The kinds of content are ordered by significance, and
// those above hostContent, such as addresses and dates, always matter.
func (t *unreadTracker) matters(kind content) bool {
	return kind > hostContent || kind == hostContent && t.hasHosts
}

// describe returns a text for each column that was not read, and has a name or a cell.
func (t *unreadTracker) describe() []string {
	var texts []string
	for column, kind := range t.contents {
		isBlank := kind == noContent && t.layout.header.cell(column) == ""
		if t.isRead[column] || isBlank {
			continue
		}
		if len(texts) == maxListedColumns {
			return append(texts, "and more")
		}
		text := t.layout.describeColumn(column)
		if t.matters(kind) {
			text += " with " + kind.String()
		}
		texts = append(texts, text)
	}
	return texts
}

// withRow returns a copy of the layout whose sample includes a record, so that the advice about that record is based on it.
func (l *layout) withRow(rec record) *layout {
	extended := *l
	extended.data = append(slices.Clip(l.data), newSampleRow(rec))
	return &extended
}
