package csvtable

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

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
