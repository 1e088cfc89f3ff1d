package csvtable

import (
	"fmt"
	"slices"

	"postraft/dict/internal/colname"
)

// An unreadTracker finds out what the columns have that belong to no field. It sees every row, because a column such as "Member 9"
// may be empty throughout the sample.
type unreadTracker struct {
	layout   *layout
	contents []content // by column; as long as the longest row so far
	isRead   []bool    // likewise

	// hasHosts says that the keys or the values are host names. Only then do other host names matter.
	hasHosts bool
}

func newUnreadTracker(l *layout) *unreadTracker {
	t := &unreadTracker{layout: l}
	t.grow(len(l.header.cells))
	for _, set := range l.columns[:noteField] {
		t.hasHosts = t.hasHosts || len(set) > 0 && l.contentIn(set.first()) == hostContent
	}
	return t
}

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
			continue
		}
		cause := fmt.Sprintf("the CSV %s has %s, but would not be read", t.layout.describeColumn(column), kind)
		return formatError(rec.line, cause, t.layout.withRow(rec).extensions(column)...)
	}
	return nil
}

// matters reports whether a table may be wrong without a column of that content.
func (t *unreadTracker) matters(kind content) bool {
	return kind > hostContent || kind == hostContent && t.hasHosts
}

// describe returns a text for each column that was not read, and has a name or a cell.
func (t *unreadTracker) describe() []string {
	var texts []string
	for column, kind := range t.contents {
		if t.isRead[column] || kind == noContent && t.layout.header.cell(column) == "" {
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
