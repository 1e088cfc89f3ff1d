package csvtable

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict/internal/colname"
)

// A layout says where the entries of a file are.
type layout struct {
	sheet
	separator    byte
	columns      selection
	isInferred   bool   // Options.Columns has not chosen the columns
	skipsBadRows bool   // see Options.Lenient
	width        int    // cells beyond it must be empty; 0 means no limit
	fullWidth    int    // the cells of a complete row: those of the header, or else of the longest row in the sample
	value        []byte // for rows without one; nil if they are errors

	// hasKeyLists says that a cell with several plain addresses has a key for each. Unless a header or the options vouch for the
	// column, such a cell is more likely a row that was split at the wrong separator.
	hasKeyLists bool
}

// inferLayout determines the layout of a file that starts with the given text.
func inferLayout(start []byte, opts Options) (*layout, error) {
	l := &layout{separator: opts.Separator, isInferred: opts.Columns == nil, skipsBadRows: opts.Lenient}
	if opts.Value != "" {
		l.value = []byte(opts.Value)
	}
	var err error
	if l.separator == 0 {
		l.separator, err = detectSeparator(start)
		if err != nil {
			return nil, err
		}
	}
	l.sheet, err = divide(readSample(start, l.separator), opts)
	if err != nil {
		return nil, err
	}

	switch {
	case !l.isInferred:
		l.columns, err = l.selectColumns(opts.Columns)
	case l.header.line > 0:
		err = l.assignByName()
	default:
		err = l.assignByPosition()
	}
	if err != nil {
		return nil, err
	}

	l.fullWidth = l.sampleWidth()
	if l.header.line > 0 {
		l.fullWidth = len(l.header.cells)
		l.width = max(l.header.width(), l.columns.width())
	}
	l.hasKeyLists = !l.isInferred || len(l.header.filled()) > 1 || colname.CountKnown(l.header.cells) > 0
	if err := l.checkKeyColumns(); err != nil {
		return nil, err
	}
	if l.isInferred {
		if err := l.checkInference(); err != nil {
			return nil, err
		}
	}
	if l.value == nil && len(l.columns[valueField]) == 0 {
		l.value = []byte(defaultValue)
	}
	return l, nil
}

// assignByPosition assigns the columns of a file without a header.
func (l *layout) assignByPosition() error {
	used := l.usedColumns()
	first := used[0]
	count := used[len(used)-1] - first + 1
	l.columns[keyField] = only(first)
	switch {
	case l.value != nil:
	case count == 1:
		l.width = first + 1 // A value further down must not silently become the default.
	case count <= fieldCount:
		for field := range fieldCount {
			l.columns[field] = only(first + field)
		}
		l.width = first + fieldCount
	default:
		return formatError(l.data[0].line, fmt.Sprintf("the CSV file has %d columns and no header", count), l.guesses()...)
	}
	return nil
}

// assignByName assigns the columns of a file with a header. Known names take precedence over the order.
func (l *layout) assignByName() error {
	used := l.usedColumns()
	key, ok := l.findKeyColumn(used)
	if !ok {
		return l.ambiguousColumns("the keys")
	}
	l.columns[keyField] = only(key)
	l.columns[noteField] = only(l.findColumn(colname.Note))
	l.columns[expiresField] = only(l.findColumn(colname.Expires))
	if l.value != nil {
		return nil
	}

	// A column without a name is either empty or the overflow of a list without quotes.
	rest := keep(used, func(column int) bool {
		return !l.columns.has(column) && (l.header.cell(column) != "" || column == key+1)
	})
	named := l.columnsWith(rest, colname.Value)
	if len(named) == 0 {
		named = l.preferFilled(l.columnsWith(rest, colname.LikeValue))
	}
	isInOrder := key == used[0]

	switch {
	case len(rest) == 0:
	case len(named) == 1:
		l.columns[valueField] = only(named[0])
	case len(named) == 0 && isInOrder && (len(rest) == 1 || l.hasDataIn(rest[0])):
		l.columns[valueField] = only(rest[0])
	default:
		return l.ambiguousColumns("the values")
	}
	return nil
}

// keyRoles are the roles of the columns that may have the keys.
var keyRoles = []colname.Role{colname.LikeKey, colname.Group, colname.Address, colname.Secondary, colname.Login}

// findKeyColumn returns the column whose name or position marks it as the key.
func (s sheet) findKeyColumn(used []int) (column int, ok bool) {
	if named := s.columnsWith(used, colname.Key); len(named) > 0 {
		return named[0], len(named) == 1
	}
	if len(used) == 1 {
		return used[0], true
	}
	first := used[0]
	secondIsValue := s.hasRole(used[1], colname.Value, colname.LikeValue)
	secondIsAddress := s.hasRole(used[1], colname.Address, colname.Secondary, colname.Login)

	candidates := s.columnsWith(used, keyRoles...)
	switch len(candidates) {
	case 0:
		return first, s.hasRole(first, colname.Unknown, colname.Other) || s.hasRole(first, colname.LikeValue) && secondIsValue
	case 1:
		return candidates[0], true
	default:
		return first, candidates[0] == first && (secondIsValue || secondIsAddress)
	}
}

// findColumn returns the first column with a role, or noColumn.
func (s sheet) findColumn(role colname.Role) int {
	return firstOrNone(s.columnsWith(s.usedColumns(), role))
}

// preferFilled leaves out the columns that are empty in the sample, unless all are.
func (s sheet) preferFilled(columns []int) []int {
	filled := keep(columns, func(column int) bool { return s.contentIn(column) != noContent })
	if len(filled) == 0 {
		return columns
	}
	return filled
}

// hasDataIn reports whether a column mostly has addresses or the results of lookups.
func (s sheet) hasDataIn(column int) bool {
	return mostRows(s.data, func(row sampleRow) bool { return isDataCell(row.cell(column)) })
}

// ambiguousColumns returns the error for a header that does not show which column has what.
func (l *layout) ambiguousColumns(what string) error {
	cause := fmt.Sprintf("it is not clear which of the CSV columns %s contains %s", quoteCells(l.header.filled()), what)
	return formatError(l.header.line, cause, l.guesses()...)
}

// describe says which columns are used, in a file whose longest row has the given width.
func (l *layout) describe(width int) string {
	used := l.usedColumns()
	var parts []string
	for field, set := range l.columns {
		columns := slices.Collect(set.within(max(width, set.first()+1)))
		switch {
		case len(columns) == 0 && field == valueField:
			parts = append(parts, fmt.Sprintf("every value is %q", l.value))
		case len(columns) == 0:
		case field <= valueField || slices.Contains(used, columns[0]):
			parts = append(parts, fieldNames[field]+" in "+l.describeColumns(columns))
		}
	}
	return strings.Join(parts, ", ")
}
