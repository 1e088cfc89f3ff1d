package csvtable

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/internal/colname"
)

// The functions in this file compare a layout with the sample, and refuse one that would give a wrong table.

// checkKeyColumns fails if most keys in a column are invalid. The layout is then wrong, and a message for each row would hide that.
func (l *layout) checkKeyColumns() error {
	for column := range l.columns[keyField].within(l.sampleWidth()) {
		if err := l.checkKeyColumn(column); err != nil {
			return err
		}
	}
	return nil
}

func (l *layout) checkKeyColumn(column int) error {
	var firstProblem error
	firstLine := 0
	isInvalid := func(row sampleRow) bool {
		cell, isLiteral, err := decodeCell([]byte(row.cell(column)), true)
		if err != nil || len(cell) == 0 || isLiteral {
			return false
		}
		_, _, err = l.appendKeys(nil, cell)
		if err != nil && firstProblem == nil {
			firstProblem = err
			firstLine = row.line
		}
		return err != nil
	}
	if !mostRows(l.data, isInvalid) {
		return nil
	}

	cause := fmt.Sprintf("%s of the CSV file does not seem to have the keys: %v", l.describeColumn(column), firstProblem)
	looksLikeText := mostRows(l.data, func(row sampleRow) bool { return hasSpace(row.cell(0)) && isDataCell(row.cell(0)) })
	switch {
	case l.hasKeyLists && l.contentIn(column) == mailContent && !looksLikeText:
		return formatError(firstLine, cause) // The column is right, but its cells are not.
	case looksLikeText || len(l.usedColumns()) == 1:
		return formatError(firstLine, cause, remedy("format", "text", "if the file is postmap source text"), separatorRemedy())
	default:
		return formatError(firstLine, cause, l.guesses()...)
	}
}

// checkInference fails if the inferred key or value has valid cells, which probably mean something else.
func (l *layout) checkInference() error {
	key := l.columns[keyField].first()
	value := l.columns[valueField].first()
	doubt := func(column int, text string) string {
		return fmt.Sprintf("the CSV %s %s", l.describeColumn(column), text)
	}

	var cause string
	remedies := l.guesses
	switch {
	case l.hasRowNumbers(key):
		cause = doubt(key, "has numbers, which may not be the keys")
	case l.hasNames(key, value):
		cause = doubt(key, "has names instead of addresses, which may not be the keys")
	case l.hasRole(key, colname.Login) && value != noColumn && l.hasRole(value, colname.Address):
		cause = doubt(key, "has logins, which may not be the keys")
	case value == noColumn || l.hasRole(value, colname.Value):
		return nil
	case l.hasUnrelatedAddresses(key, value):
		cause = doubt(value, "has addresses, which may not be the values")
	case l.contentIn(value) == dateContent:
		cause = doubt(value, "has dates, which may not be the values")
		remedies = func() []dict.Remedy { return l.reassignments(valueField) }
	default:
		return nil
	}
	return formatError(l.data[0].line, cause, remedies()...)
}

// hasRowNumbers reports whether a column was chosen only for its position, and seems to number the rows.
func (s sheet) hasRowNumbers(key int) bool {
	isNumbered := func(row sampleRow) bool {
		return isNumber(row.cell(key)) && slices.ContainsFunc(row.cells, isAddressCell)
	}
	return s.hasRole(key, colname.Unknown, colname.Other) && mostRows(s.data, isNumbered)
}

// hasNames reports whether the key column seems to name the owners of the addresses in another column, as first names and
// Exchange's "Alias" do. Local names are valid keys, so the header or their spelling has to decide.
func (s sheet) hasNames(key, value int) bool {
	if s.hasRole(key, colname.Key, colname.Address) || s.contentIn(key) >= ipContent {
		return false
	}
	addresses := s.columnsHolding(mailContent)
	if s.header.line == 0 {
		addresses = keep(addresses, func(column int) bool {
			return mostRows(s.data, func(row sampleRow) bool { return isAddressCell(row.cell(column)) })
		})
	}
	if len(without(addresses, s.columnsWith(addresses, colname.Note))) == 0 {
		return false
	}

	// Only Exchange has "SMTP" in the names of its columns.
	isMapping := value != noColumn && s.hasRole(value, colname.Value, colname.LikeValue) &&
		!strings.Contains(strings.ToLower(s.header.cell(value)), "smtp")
	switch {
	case isMapping && s.hasRole(key, colname.LikeKey):
		return false
	case isMapping || s.header.line == 0:
		return mostRows(s.data, func(row sampleRow) bool { return isCapitalized(row.cell(key)) })
	default:
		return true
	}
}

// hasUnrelatedAddresses reports whether mail should probably not be forwarded to the addresses in the value column. They are
// further addresses of the same mailbox, or those of another person.
func (s sheet) hasUnrelatedAddresses(key, value int) bool {
	if s.contentIn(value) != mailContent || s.hasRole(key, colname.Key, colname.LikeKey, colname.Group) {
		return false
	}
	repeatsKey := func(row sampleRow) bool {
		addresses, _, _ := splitTypedList([]byte(row.cell(value)))
		return slices.ContainsFunc(addresses, func(address []byte) bool { return strings.EqualFold(string(address), row.cell(key)) })
	}
	return s.hasRole(value, colname.Secondary, colname.Login, colname.Other) || s.areNumberedAlike(key, value) ||
		!s.hasRole(value, colname.LikeValue) && !s.hasRole(key, colname.Secondary) && mostRows(s.data, repeatsKey)
}

// areNumberedAlike reports whether two columns have names such as "Member 1" and "Member 2".
func (s sheet) areNumberedAlike(a, b int) bool {
	stem := colname.Stem(s.header.cell(a))
	return stem != "" && stem == colname.Stem(s.header.cell(b))
}
