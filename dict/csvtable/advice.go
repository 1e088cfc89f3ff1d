package csvtable

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/internal/colname"
	"postraft/dict/internal/datetext"
)

// The functions in this file suggest values for Options.Columns. They may guess, because a person reads the suggestion.

// A proposal has the columns of each field.
type proposal [fieldCount][]int

// guesses returns the remedies for a file whose keys or values are in doubt, the most likely first.
func (l *layout) guesses() []dict.Remedy {
	addresses := l.addressColumns()
	targets := l.targetColumns()
	own := without(addresses, targets)
	keys := l.lookedUpColumns(own)
	isMapping := len(targets) > 0 || l.header.line == 0 || len(keys) > 0 && l.hasRole(keys[0], colname.LikeKey, colname.Group)
	if len(targets) == 0 {
		targets = without(own, keys)
	}

	list := l.propose(own, nil)
	mapping := l.propose(keys, targets)
	var proposals []proposal
	switch {
	case len(own) == 0:
	case len(targets) == 0 && len(own) > 1:
		primary := firstOrNone(slices.Concat(l.columnsWith(own, colname.Address), own))
		proposals = []proposal{list, l.propose(own, []int{primary})}
	case len(targets) == 0:
		proposals = []proposal{list}
	case isMapping && l.value == nil && l.mostRowsFill(targets):
		proposals = []proposal{mapping, list}
	default:
		proposals = []proposal{list, mapping}
	}
	return l.remedies(proposals...)
}

// addressColumns returns the columns with addresses that belong in the table. Mail addresses take precedence over networks, and
// those over host names, because a login such as ann.archer looks like a host name.
func (s sheet) addressColumns() []int {
	for _, kind := range []content{mailContent, ipContent, hostContent} {
		columns := s.columnsHolding(kind)
		columns = without(columns, s.columnsWith(columns, colname.Other, colname.Note))
		if len(s.columnsWith(columns, colname.Address, colname.Secondary)) > 0 {
			columns = without(columns, s.columnsWith(columns, colname.Login))
		}
		if len(columns) > 0 {
			return s.withEmptySiblings(columns)
		}
	}
	return nil
}

// targetColumns returns the columns whose names mark them as values. Of "Member" and "Member email", that is the one with addresses.
func (s sheet) targetColumns() []int {
	named := s.columnsWith(s.usedColumns(), colname.Value, colname.LikeValue)
	addresses := keep(named, func(column int) bool { return s.contentIn(column) == mailContent })
	if len(addresses) > 0 {
		return s.withEmptySiblings(addresses)
	}
	filled := keep(named, func(column int) bool { return s.contentIn(column) != noContent })
	return filled[:min(len(filled), 1)]
}

// withEmptySiblings adds "Member 9" to "Member 1", because a row below the sample may fill it.
func (s sheet) withEmptySiblings(columns []int) []int {
	return keep(s.usedColumns(), func(column int) bool {
		isSibling := func(other int) bool { return s.areNumberedAlike(column, other) }
		return slices.Contains(columns, column) || s.contentIn(column) == noContent && slices.ContainsFunc(columns, isSibling)
	})
}

// lookedUpColumns returns those of the address columns that are keys if the file maps addresses to others.
func (s sheet) lookedUpColumns(columns []int) []int {
	if groups := s.columnsWith(columns, colname.Group); len(groups) > 0 {
		return groups
	}
	if len(columns) > 0 && s.hasRole(columns[0], colname.LikeKey) {
		return s.columnsWith(columns, colname.LikeKey)
	}
	if named := s.columnsWith(columns, keyRoles...); len(named) > 0 {
		return named
	}
	return columns[:min(len(columns), 1)]
}

// mostRowsFill reports whether most rows have a cell in one of the columns.
func (s sheet) mostRowsFill(columns []int) bool {
	return mostRows(s.data, func(row sampleRow) bool {
		return slices.ContainsFunc(columns, func(column int) bool { return row.cell(column) != "" })
	})
}

// propose completes a proposal with the note and the expiry.
func (s sheet) propose(keys, values []int) proposal {
	p := proposal{keyField: keys, valueField: values}
	if note := s.findColumn(colname.Note); note != noColumn {
		p[noteField] = []int{note}
	}
	if expires := s.findColumn(colname.Expires); expires != noColumn {
		p[expiresField] = []int{expires}
	} else if future := keep(s.columnsHolding(dateContent), s.hasFutureDate); len(future) > 0 {
		p[expiresField] = future[len(future)-1:] // The end of a period follows its start.
	}
	return p
}

func (s sheet) hasFutureDate(column int) bool {
	now := time.Now()
	return slices.ContainsFunc(s.data, func(row sampleRow) bool {
		dayFirst, _ := datetext.Parse(row.cell(column), datetext.DayFirst, time.UTC) // An invalid date is zero.
		monthFirst, _ := datetext.Parse(row.cell(column), datetext.MonthFirst, time.UTC)
		return dayFirst.After(now) || monthFirst.After(now)
	})
}

// inferred returns the columns that the reader has chosen, as far as the sample has them.
func (l *layout) inferred() proposal {
	var p proposal
	for field, set := range l.columns {
		p[field] = slices.Collect(set.within(l.sampleWidth()))
	}
	return p
}

// reassignments returns the remedies for a field whose column has addresses or dates that do not belong to it.
func (l *layout) reassignments(field int) []dict.Remedy {
	rest := l.inferred()
	column := rest[field][0]
	rest[field] = nil
	return l.remedies(l.extend(rest, column), l.inferred())
}

// extensions returns the remedies for a column with addresses or dates that would not be read.
func (l *layout) extensions(column int) []dict.Remedy {
	extended := l.extend(l.inferred(), column)
	isPast := l.contentIn(column) == dateContent && !l.hasFutureDate(extended[expiresField][0])
	if isPast || l.hasRole(column, colname.Other) {
		return l.remedies(l.inferred(), extended)
	}
	return l.remedies(extended, l.inferred())
}

// extend adds a column to the field that suits it. Other columns of the same kind follow it.
func (s sheet) extend(p proposal, column int) proposal {
	kind := s.contentIn(column)
	if kind == dateContent {
		p[expiresField] = s.propose(nil, nil)[expiresField]
		if len(p[expiresField]) == 0 {
			p[expiresField] = []int{column}
		}
		return p
	}

	hasRecipients := len(p[valueField]) > 0 && s.contentIn(p[valueField][0]) == kind
	alike := s.columnsHolding(kind)
	alike = append(without(alike, s.columnsWith(alike, colname.Other, colname.Note)), column)
	for _, added := range without(s.withEmptySiblings(alike), slices.Concat(p[keyField], p[valueField])) {
		field := keyField
		if hasRecipients && !s.hasRole(added, colname.LikeKey, colname.Secondary) || s.hasRole(added, colname.LikeValue) {
			field = valueField
		}
		p[field] = append(p[field], added)
		p[expiresField] = without(p[expiresField], []int{added})
	}
	if len(p[expiresField]) == 0 {
		p[expiresField] = s.propose(nil, nil)[expiresField]
	}
	return p
}

// remedies returns a remedy for each proposal, and then the general one.
func (l *layout) remedies(proposals ...proposal) []dict.Remedy {
	var remedies []dict.Remedy
	for _, p := range proposals {
		remedies = append(remedies, remedy("columns", joinElements(l.spellFields(p)), l.purpose(p)))
	}
	general := remedy("columns", "KEY,VALUE,NOTE,EXPIRES", "to choose by name or number, with + between several columns")
	return append(slices.Compact(remedies), general)
}

func (l *layout) purpose(p proposal) string {
	var text string
	switch {
	case len(p[valueField]) == 0:
		text = "for a list in which every value is " + cmp.Or(string(l.value), defaultValue)
	case len(p[valueField]) == 1:
		text = "to take the value from " + l.describeColumn(p[valueField][0])
	default:
		text = fmt.Sprintf("to join %d columns into the value", len(p[valueField]))
	}
	if len(p[expiresField]) > 0 {
		text += " until the date in " + l.describeColumn(p[expiresField][0])
	}
	return text
}

// spellFields returns a proposal as the elements of Options.Columns.
func (s sheet) spellFields(p proposal) []string {
	elements := make([]string, fieldCount)
	for field, columns := range p {
		elements[field] = s.spellColumns(columns)
	}
	return elements
}

// joinElements returns the elements of Options.Columns in the syntax of the option.
func joinElements(elements []string) string {
	return strings.TrimRight(strings.Join(elements, ","), ",")
}

func (s sheet) spellColumns(columns []int) string {
	const maxNames = 4
	if len(columns) == 0 {
		return ""
	}
	first := columns[0]
	last := columns[len(columns)-1]
	isRange := len(columns) > 1 && slices.IsSorted(columns) && last-first+1 == len(columns)
	if isRange && s.header.line == 0 && last == s.sampleWidth()-1 {
		return fmt.Sprintf("%d-", first+1) // A later row may be longer.
	}
	if isRange && len(columns) > maxNames {
		return fmt.Sprintf("%d-%d", first+1, last+1)
	}

	var terms []string
	for _, column := range columns {
		name := s.header.cell(column)
		if name == "" || isNumber(name) || strings.ContainsAny(name, ",+\n") || indexOfName(s.header, name) != column {
			name = strconv.Itoa(column + 1)
		}
		terms = append(terms, name)
	}
	return strings.Join(terms, "+")
}
