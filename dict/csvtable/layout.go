package csvtable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/internal/colname"
)

// The fields of a row, in their default order.
const (
	keyField = iota
	valueField
	noteField
	expiresField
	fieldCount
)

var fieldNames = [fieldCount]string{"key", "value", "note", "expires"}

// noColumn marks a field that the file does not have.
const noColumn = -1

// A layout says where the entries of a file are.
type layout struct {
	sheet
	separator byte
	columns   [fieldCount]int // by field; indexes from 0, or noColumn
	width     int             // cells beyond it must be empty; 0 means no limit
	value     []byte          // for rows without one; nil if they are errors
}

// inferLayout determines the layout of a file that starts with the given text.
func inferLayout(start []byte, opts Options) (*layout, error) {
	l := &layout{
		separator: opts.Separator,
		columns:   [fieldCount]int{noColumn, noColumn, noColumn, noColumn},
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
	case opts.Columns != nil:
		err = l.selectColumns(opts.Columns)
	case l.header.line > 0:
		err = l.assignByName(opts.Value != "")
	default:
		err = l.assignByPosition(opts.Value != "")
	}
	if err != nil {
		return nil, err
	}

	if l.header.line > 0 {
		l.width = l.usedWidth()
	}
	if opts.Value != "" {
		l.value = []byte(opts.Value)
	} else if l.columns[valueField] == noColumn {
		l.value = []byte(defaultValue)
	}
	if err := l.checkKeyColumn(); err != nil {
		return nil, err
	}
	return l, nil
}

// usedColumns returns the columns that have a name, or a cell in the sample that is not empty. There is at least one.
func (l *layout) usedColumns() []int {
	var used []int
	for _, row := range append([]sampleRow{l.header}, l.data...) {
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
	return slices.Compact(used)
}

// usedWidth returns the number of columns up to the last one that has a name or is a field.
func (l *layout) usedWidth() int {
	width := len(l.header.cells)
	for width > 0 && l.header.cells[width-1] == "" {
		width--
	}
	return max(width, slices.Max(l.columns[:])+1)
}

// selectColumns applies Options.Columns.
func (l *layout) selectColumns(selection []string) error {
	for field, name := range selection {
		if name == "" {
			continue
		}
		number, err := strconv.Atoi(name)
		if err == nil && len(l.data) > 0 && !slices.ContainsFunc(l.data, func(row sampleRow) bool { return number <= len(row.cells) }) {
			return formatError(0, fmt.Sprintf("the CSV file has no column %d", number), l.separatorRemedy())
		}
		if err == nil {
			l.columns[field] = number - 1
			continue
		}

		l.columns[field] = indexOfName(l.header, name)
		switch {
		case l.header.line == 0 && len(l.data) > 0:
			return formatError(0, fmt.Sprintf("the CSV file has no header with a column %q", name),
				remedy("columns", "1,2", "to select columns by number"))
		case l.header.line > 0 && l.columns[field] < 0:
			return formatError(l.header.line, fmt.Sprintf("the CSV header has no column %q, only %s", name, quoteCells(l.header.filled())))
		}
	}
	return nil
}

func (l *layout) separatorRemedy() dict.Remedy {
	return remedy("separator", "NAME", "(comma, semicolon, tab or pipe) if the columns are split at the wrong character")
}

// assignByPosition assigns the columns of a file without a header.
func (l *layout) assignByPosition(hasFixedValue bool) error {
	used := l.usedColumns()
	first, count := used[0], used[len(used)-1]-used[0]+1
	l.columns[keyField] = first
	if hasFixedValue {
		return l.checkRowNumbers()
	}
	if count == 1 {
		l.width = first + 1 // A value further down must not silently become the default.
		return nil
	}
	for field := range fieldCount {
		l.columns[field] = first + field
	}
	l.width = first + fieldCount

	if count > fieldCount {
		return formatError(l.data[0].line, fmt.Sprintf("the CSV file has %d columns and no header", count),
			remedy("columns", "KEY,VALUE", "to select the columns by number"))
	}
	return l.checkRowNumbers()
}

// checkRowNumbers fails if the key column was chosen only for its position, and seems to number the rows.
func (l *layout) checkRowNumbers() error {
	column := l.columns[keyField]
	if role := l.roleOf(column); role != colname.Unknown && role != colname.Other {
		return nil
	}
	isNumbered := func(row sampleRow) bool {
		return isNumber(row.cell(column)) && slices.ContainsFunc(row.cells, isAddressCell)
	}
	if !mostRows(l.data, isNumbered) {
		return nil
	}
	return formatError(l.data[0].line, "the first CSV column contains numbers, which may not be the keys",
		remedy("columns", "KEY,VALUE", "to select the columns by number"))
}

// assignByName assigns the columns of a file with a header. Known names take precedence over the order.
func (l *layout) assignByName(hasFixedValue bool) error {
	used := l.usedColumns()
	key, ok := l.findKeyColumn(used)
	if !ok {
		return l.ambiguousColumns("the keys")
	}
	l.columns[keyField] = key
	l.columns[noteField] = firstOrNone(l.columnsWith(used, colname.Note))
	l.columns[expiresField] = firstOrNone(l.columnsWith(used, colname.Expires))
	if hasFixedValue {
		return l.checkRowNumbers()
	}

	// A column without a name is either empty or the overflow of a list without quotes.
	rest := slices.DeleteFunc(slices.Clone(used), func(column int) bool {
		return slices.Contains(l.columns[:], column) || l.header.cell(column) == "" && column != key+1
	})
	named := l.columnsWith(rest, colname.Value)
	if len(named) == 0 {
		named = l.columnsWith(rest, colname.LikeValue)
	}
	isInOrder := key == used[0]

	switch {
	case len(rest) == 0:
	case len(named) == 1:
		l.columns[valueField] = named[0]
	case len(named) == 0 && isInOrder && (len(rest) == 1 || l.hasDataIn(rest[0])):
		l.columns[valueField] = rest[0]
	default:
		return l.ambiguousColumns("the values")
	}
	return l.checkRowNumbers()
}

// findKeyColumn returns the column whose name or position marks it as the key.
func (l *layout) findKeyColumn(used []int) (column int, ok bool) {
	if named := l.columnsWith(used, colname.Key); len(named) > 0 {
		return named[0], len(named) == 1
	}
	candidates := l.columnsWith(used, colname.LikeKey, colname.Address)
	if len(used) == 1 {
		return used[0], true
	}
	first, second := l.roleOf(used[0]), l.roleOf(used[1])
	secondIsValue := second == colname.Value || second == colname.LikeValue

	switch len(candidates) {
	case 0:
		return used[0], first == colname.Unknown || first == colname.Other || first == colname.LikeValue && secondIsValue
	case 1:
		return candidates[0], true
	default:
		return used[0], candidates[0] == used[0] && (secondIsValue || second == colname.Address)
	}
}

func (l *layout) roleOf(column int) colname.Role {
	return colname.RoleOf(l.header.cell(column))
}

// columnsWith returns those of the columns whose names have one of the roles.
func (l *layout) columnsWith(columns []int, roles ...colname.Role) []int {
	return slices.DeleteFunc(slices.Clone(columns), func(column int) bool { return !slices.Contains(roles, l.roleOf(column)) })
}

func firstOrNone(columns []int) int {
	if len(columns) == 0 {
		return noColumn
	}
	return columns[0]
}

// hasDataIn reports whether a column mostly has addresses or the results of lookups.
func (l *layout) hasDataIn(column int) bool {
	return mostRows(l.data, func(row sampleRow) bool { return isDataCell(row.cell(column)) })
}

// ambiguousColumns returns the error for a header that does not show which column has what.
func (l *layout) ambiguousColumns(what string) error {
	return formatError(l.header.line,
		fmt.Sprintf("it is not clear which of the CSV columns %s contains %s", quoteCells(l.header.filled()), what),
		l.columnRemedies()...)
}

// columnRemedies suggests selections of columns, with the first column of addresses as the key.
func (l *layout) columnRemedies() []dict.Remedy {
	key := "KEY"
	for _, column := range l.usedColumns() {
		if mostRows(l.data, func(row sampleRow) bool { return isAddressCell(row.cell(column)) }) {
			key = l.header.cell(column)
			if key == "" || strings.Contains(key, ",") {
				key = strconv.Itoa(column + 1)
			}
			break
		}
	}
	return []dict.Remedy{
		remedy("columns", key, "for a list in which every value is "+defaultValue),
		remedy("columns", key+",VALUE", "with the name or number of the column that has the values"),
	}
}

// checkKeyColumn fails if most keys of the sample are invalid. The layout is then wrong, and a message for each row would hide that.
func (l *layout) checkKeyColumn() error {
	column := l.columns[keyField]
	var firstProblem error
	firstLine := 0
	isInvalid := func(row sampleRow) bool {
		key, isLiteral, err := decodeCell([]byte(row.cell(column)), true)
		if err != nil || len(key) == 0 || isLiteral || hasAddressType(string(key)) {
			return false
		}
		err = checkKey(key)
		if err != nil && firstProblem == nil {
			firstProblem, firstLine = err, row.line
		}
		return err != nil
	}
	if !mostRows(l.data, isInvalid) {
		return nil
	}

	cause := fmt.Sprintf("column %d of the CSV file does not seem to have the keys: %v", column+1, firstProblem)
	looksLikeText := mostRows(l.data, func(row sampleRow) bool { return hasSpace(row.cell(0)) && isDataCell(row.cell(0)) })
	if looksLikeText || len(l.usedColumns()) == 1 {
		return formatError(firstLine, cause, remedy("format", "text", "if the file is postmap source text"), l.separatorRemedy())
	}
	return formatError(firstLine, cause, l.columnRemedies()...)
}

// describe says which columns are used.
func (l *layout) describe() string {
	var parts []string
	for field, column := range l.columns {
		if field == valueField && column == noColumn {
			parts = append(parts, fmt.Sprintf("every value is %q", l.value))
		}
		if column == noColumn || field > valueField && !slices.Contains(l.usedColumns(), column) {
			continue
		}
		part := fmt.Sprintf("%s in column %d", fieldNames[field], column+1)
		if name := l.header.cell(column); name != "" {
			part += fmt.Sprintf(" (%.40q)", name)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}
