package csvtable

import (
	"fmt"
	"iter"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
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

const (
	noColumn = -1
	endOfRow = math.MaxInt32 - 1 // ends a span such as "2-"
)

// A span is a range of columns, as indexes from 0.
type span struct {
	first int
	last  int
}

// A columnSet has the columns of one field, in the order in which they are read.
type columnSet []span

// only returns the set of one column. It is empty for noColumn.
func only(column int) columnSet {
	if column == noColumn {
		return nil
	}
	return columnSet{{first: column, last: column}}
}

// first returns the first column, or noColumn.
func (s columnSet) first() int {
	if len(s) == 0 {
		return noColumn
	}
	return s[0].first
}

func (s columnSet) isSeveral() bool {
	return len(s) > 1 || len(s) == 1 && s[0].last > s[0].first
}

// within yields the columns that a row of the given width has.
func (s columnSet) within(width int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, part := range s {
			for column := part.first; column <= part.last && column < width; column++ {
				if !yield(column) {
					return
				}
			}
		}
	}
}

// A selection has the columns of each field.
type selection [fieldCount]columnSet

func (s *selection) has(column int) bool {
	includes := func(part span) bool { return part.first <= column && column <= part.last }
	return slices.ContainsFunc(s[:], func(set columnSet) bool { return slices.ContainsFunc(set, includes) })
}

// width returns the number of columns up to the last one that belongs to a field.
func (s *selection) width() int {
	width := 0
	for _, part := range slices.Concat(s[:]...) {
		width = max(width, part.last+1)
	}
	return width
}

var spanSyntax = regexp.MustCompile(`^(\d{1,9})(-(\d{0,9}))?$`)

// parseSpan parses "2", "2-5" or "2-". It does not check the numbers.
func parseSpan(text string) (parsed span, ok bool) {
	match := spanSyntax.FindStringSubmatch(text)
	if match == nil {
		return span{}, false
	}
	// The expression admits only numbers that fit.
	first, _ := strconv.Atoi(match[1])
	last, _ := strconv.Atoi(match[3])
	switch match[2] {
	case "":
		last = first
	case "-":
		last = endOfRow + 1
	}
	return span{first: first - 1, last: last - 1}, true
}

// splitTerms returns the names, numbers and ranges in an element of Options.Columns.
func splitTerms(element string) []string {
	var terms []string
	for term := range strings.SplitSeq(element, "+") {
		if term = strings.TrimSpace(term); term != "" {
			terms = append(terms, term)
		}
	}
	return terms
}

// selectColumns resolves Options.Columns.
func (s sheet) selectColumns(elements []string) (selection, error) {
	var selected selection
	for field, element := range elements {
		terms := splitTerms(element)
		if len(terms) > 0 && indexOfName(s.header, element) >= 0 {
			terms = []string{element} // A name may contain a plus sign.
		}
		for _, term := range terms {
			part, err := s.findColumns(term)
			if err != nil {
				return selection{}, err
			}
			selected[field] = append(selected[field], part)
		}
		if field > valueField && selected[field].isSeveral() {
			return selection{}, formatError(0, fmt.Sprintf("%q is several columns, which only key and value can have", element))
		}
	}
	if len(selected[keyField]) == 0 {
		return selection{}, formatError(0, "no column is selected for the keys")
	}
	return selected, nil
}

// findColumns resolves one name, number or range.
func (s sheet) findColumns(term string) (span, error) {
	if column := indexOfName(s.header, term); column >= 0 && !isNumber(term) {
		return span{first: column, last: column}, nil
	}

	part, isSpan := parseSpan(term)
	switch {
	case isSpan && (part.first < 0 || part.last < part.first):
		return span{}, formatError(0, fmt.Sprintf("%q selects no column: count from 1, and put the lower number first", term))
	case isSpan && len(s.data) > 0 && part.first >= s.sampleWidth():
		return span{}, formatError(0, fmt.Sprintf("the CSV file has no column %d", part.first+1), separatorRemedy())
	case isSpan:
		return part, nil
	case s.header.line > 0:
		cause := fmt.Sprintf("the CSV header has no column %q, only %s", term, quoteCells(s.header.filled()))
		return span{}, formatError(s.header.line, cause)
	case len(s.data) > 0:
		return span{}, formatError(0, fmt.Sprintf("the CSV file has no header with a column %q", term),
			remedy("columns", "1,2", "to select columns by number"))
	default:
		return span{}, nil // The file is empty, so any column will do.
	}
}

func separatorRemedy() dict.Remedy {
	return remedy("separator", "NAME", "(comma, semicolon, tab or pipe) if the columns are split at the wrong character")
}
