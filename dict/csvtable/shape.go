package csvtable

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict/internal/colname"
	"postraft/dict/internal/datetext"
)

// checkRecord returns an error if the cells of a record do not fit the layout. It is a *dict.FormatError if the file cannot be
// read without another option, and else concerns only that row.
func (l *layout) checkRecord(rec record, unread *unreadTracker) error {
	if rec.problem != "" {
		return errors.New(rec.problem)
	}
	if err := l.checkNote(rec); err != nil {
		return err
	}
	if err := l.checkWidth(rec); err != nil {
		return err
	}
	return unread.add(rec)
}

// checkWidth fails if a record has too many cells. Usually a list of recipients lacks its quotes, or has a cell for each.
func (l *layout) checkWidth(rec record) error {
	if l.width == 0 || len(rec.cells) <= l.width || len(bytes.Join(rec.cells[l.width:], nil)) == 0 {
		return nil
	}
	cause := fmt.Sprintf("the row has a cell after column %d", l.width)
	continuesValue := l.columns[valueField].first() == l.width-1 && hasMailAddress(string(rec.cells[l.width]))
	if !l.isInferred || !continuesValue || l.skipsBadRows {
		return fmt.Errorf("%s: put a value that contains the separator in quotes, or select the columns", cause)
	}
	elements := l.spellFields(l.inferred())
	elements[valueField] = fmt.Sprintf("%d-", l.width)
	return formatError(rec.line, cause, remedy("columns", joinElements(elements), "to join the rest of each row into the value"))
}

// checkNote fails if a cell is a note only by its position, and has nothing but addresses or a date.
func (l *layout) checkNote(rec record) error {
	column := l.columns[noteField].first()
	if !l.isInferred || l.header.line > 0 || column == noColumn || column >= len(rec.cells) {
		return nil
	}
	note := string(rec.cells[column])
	_, isList := splitPlainList(rec.cells[column])
	isAddress := strings.Contains(note, "@") && !hasSpace(note)
	if !isList && !isAddress && !datetext.Resembles(note) {
		return nil
	}
	cause := fmt.Sprintf("the CSV %s has %s, but would be read as notes", l.describeColumn(column), contentOf(note))
	if l.skipsBadRows {
		return errors.New(cause)
	}
	return formatError(rec.line, cause, l.withRow(rec).reassignments(noteField)...)
}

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
