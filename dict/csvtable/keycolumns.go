package csvtable

// This file refuses a layout in which most keys are invalid. The mistake is then the choice of the column, the separator or the format,
// and an error for each row would hide that. A minority of invalid keys passes here, and is reported row by row when the file is read.

import "fmt"

// checkKeyColumns fails if a key column has an invalid key in more than half of the sampled rows.
func (l *layout) checkKeyColumns() error {
	for column := range l.columns[keyField].within(l.sampleWidth()) {
		invalid := l.invalidKeys(column)
		if 2*len(invalid) > len(l.data) {
			return l.keyColumnError(column, invalid[0])
		}
	}
	return nil
}

// An invalidKey is a cell of the sample that cannot be a key.
type invalidKey struct {
	line   int
	reason error
}

// invalidKeys returns the invalid keys of a column, in the order of the file.
func (l *layout) invalidKeys(column int) []invalidKey {
	var invalid []invalidKey
	for _, row := range l.data {
		cell, isLiteral, err := decodeCell([]byte(row.cell(column)), true)
		if err != nil || len(cell) == 0 || isLiteral {
			continue // Such a cell does not show whether the column is the right one.
		}
		if _, _, err := l.appendKeys(nil, cell); err != nil {
			invalid = append(invalid, invalidKey{line: row.line, reason: err})
		}
	}
	return invalid
}

// keyColumnError describes a column by its first invalid key, and suggests the options that would probably read the file.
func (l *layout) keyColumnError(column int, first invalidKey) error {
	cause := fmt.Sprintf("%s of the CSV file does not seem to have the keys: %v", l.describeColumn(column), first.reason)
	readAsText := remedy("format", "text", "if the file is postmap source text")
	switch {
	case mostRows(l.data, resemblesSourceText):
		return formatError(first.line, cause, readAsText, separatorRemedy())
	case l.hasKeyLists && l.contentIn(column) == mailContent:
		// The column is the right one, but its addresses are malformed. No option helps with that.
		return formatError(first.line, cause)
	case len(l.usedColumns()) == 1:
		// There is no other column to suggest, so the rows were probably not split where they should be.
		return formatError(first.line, cause, readAsText, separatorRemedy())
	default:
		return formatError(first.line, cause, l.guesses()...)
	}
}

// resemblesSourceText reports whether the first cell has both a key and a value, as in "ann@example.com OK".
func resemblesSourceText(row sampleRow) bool {
	return hasSpace(row.cell(0)) && isDataCell(row.cell(0))
}
