package csvtable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict/internal/colname"
)

func sheetWithHeader(rows []sampleRow, index int) sheet {
	return sheet{header: rows[index], data: rows[index+1:], titleEnds: rows[index].line}
}

// divide finds the title and the header of a sample.
func divide(rows []sampleRow, opts Options) (sheet, error) {
	switch {
	case opts.Header == NoHeader || len(rows) == 0:
		return sheet{data: rows}, nil
	case opts.Header > 0:
		index := slices.IndexFunc(rows, func(row sampleRow) bool { return row.line == opts.Header })
		if index < 0 {
			return sheet{}, formatError(opts.Header, "no row starts on this line, so it cannot be the header")
		}
		return sheetWithHeader(rows, index), nil
	}

	if index, ok := findSelectedHeader(rows, opts.Columns); ok {
		return sheetWithHeader(rows, index), nil
	}
	if index, ok := findKnownHeader(rows); ok {
		return sheetWithHeader(rows, index), nil
	}
	return divideByContent(rows, opts)
}

// findSelectedHeader returns the first row with the first name in Options.Columns.
func findSelectedHeader(rows []sampleRow, elements []string) (index int, ok bool) {
	for _, element := range elements {
		for _, term := range splitTerms(element) {
			if _, isSpan := parseSpan(term); isSpan {
				continue
			}
			hasName := func(row sampleRow) bool { return indexOfName(row, term) >= 0 || indexOfName(row, element) >= 0 }
			index := slices.IndexFunc(rows, hasName)
			return index, index >= 0
		}
	}
	return 0, false
}

func isNumber(text string) bool {
	_, err := strconv.Atoi(text)
	return err == nil
}

// indexOfName returns the column with a name, or -1.
func indexOfName(header sampleRow, name string) int {
	return slices.IndexFunc(header.cells, func(cell string) bool { return strings.EqualFold(cell, name) })
}

// findKnownHeader returns the row with the most known column names, among those that have only a title above them.
func findKnownHeader(rows []sampleRow) (index int, ok bool) {
	mostKnown := 0
	for i, row := range rows[:min(len(rows), maxTitleRows)] {
		known := colname.CountKnown(row.cells)
		if known == 0 || known < mostKnown || !isHeader(row, rows[i+1:]) || !isTitle(rows[:i], row) {
			continue
		}
		index, mostKnown = i, known
		if slices.ContainsFunc(row.cells, func(cell string) bool { return colname.RoleOf(cell) == colname.Key }) {
			break // An export may have entries that look like a header.
		}
	}
	return index, mostKnown > 0
}

// isHeader reports whether a row with a known name is a header. In a table of local names, "mail,bob" is an entry.
func isHeader(row sampleRow, below []sampleRow) bool {
	if !row.mayBeHeader() {
		return false
	}
	if colname.CountKnown(row.cells) == len(row.filled()) || slices.ContainsFunc(row.cells, isCapitalized) {
		return true
	}
	return !slices.ContainsFunc(below, func(row sampleRow) bool { return isLocalName(row.filled()[0]) })
}

// isLocalName reports whether a cell could be a key, although it is not an address or a domain.
func isLocalName(cell string) bool {
	return cell != "" && !isAddressCell(cell) && !hasSpace(cell) && !isNumber(cell)
}

// isTitle reports whether the rows above a header can be skipped without the risk of losing entries.
func isTitle(above []sampleRow, header sampleRow) bool {
	for _, row := range above {
		first := row.filled()[0]
		isProse := !isAddressCell(first) && (hasSpace(first) || isCapitalized(first) || strings.HasSuffix(first, ":"))
		isShort := len(row.filled()) < len(header.filled()) && !strings.Contains(firstWord(first), "@")
		if !isProse && !isShort {
			return false
		}
	}
	return true
}

// divideByContent handles a sample without known column names. It skips the leading rows that cannot be entries, and fails if the
// next one could be either an entry or a header.
func divideByContent(rows []sampleRow, opts Options) (sheet, error) {
	keyOf := func(row sampleRow) string { return row.filled()[0] }
	if len(opts.Columns) > 0 {
		term, _, _ := strings.Cut(opts.Columns[0], "+")
		if keys, isSpan := parseSpan(term); isSpan && keys.first >= 0 {
			keyOf = func(row sampleRow) string { return row.cell(keys.first) }
		}
	}
	hasValues := len(rows[len(rows)-1].filled()) > 1
	hasData := slices.ContainsFunc(rows, sampleRow.isData)

	result := sheet{data: rows}
	for skipped := 0; skipped < maxTitleRows && len(result.data) > 1; skipped++ {
		row := result.data[0]
		isShort := hasValues && len(row.filled()) == 1
		if row.isData() || !isShort && !(hasData && hasSpace(keyOf(row))) {
			break
		}
		result = sheetWithHeader(result.data, 0)
		if len(row.filled()) < len(result.data[0].filled()) {
			result.header = sampleRow{} // It is a title.
		}
	}

	first, below := result.data[0], result.data[1:]
	if first.isData() || len(below) == 0 {
		return result, nil
	}
	resemblesFirst := func(row sampleRow) bool {
		return !isAddressCell(keyOf(row)) && isCapitalized(keyOf(row)) == isCapitalized(keyOf(first))
	}
	if slices.ContainsFunc(below, resemblesFirst) {
		return result, nil
	}
	return sheet{}, formatError(first.line, fmt.Sprintf("the CSV row %s may be a header or an entry", quoteCells(first.filled())),
		remedy("header", strconv.Itoa(first.line), "if it is a header"),
		remedy("header", "none", "if it is an entry"))
}
