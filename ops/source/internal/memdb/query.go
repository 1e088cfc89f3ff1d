package memdb

// This file evaluates the small part of SQL that tests need:
//
//	SELECT operand, … FROM table, … [WHERE operand = operand AND …] [LIMIT 1]
//
// An operand is a column, a literal without a space or a comma, a number, or CONCAT(operand, …). A comparison ignores case,
// unless its left operand is BINARY(operand).

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// catalogPrefix begins the query for the columns of some tables.
	catalogPrefix = "DESCRIBE "

	// writingFunction stands for a stored function that counts its calls in a table. It returns its argument.
	writingFunction = "note_use("
)

// A table is never modified once a server has it, apart from its index.
type table struct {
	columns   []string
	rows      [][]string
	refills   int    // see Server.Refill
	collation string // of all columns, as the catalog reports it; comparisons ignore it

	index map[string][][]string // the rows by their first cell in lower case; nil until a query needs it
}

func (t *table) rowsWithKey(key string) [][]string {
	if t.index == nil {
		t.index = map[string][][]string{}
		for _, row := range t.rows {
			folded := strings.ToLower(row[0])
			t.index[folded] = append(t.index[folded], row)
		}
	}
	return t.index[strings.ToLower(key)]
}

// catalogOf returns the rows of sqltable.Language.CatalogQuery for some tables.
func catalogOf(tables map[string]*table, names []string) [][]string {
	var rows [][]string
	for _, name := range names {
		if t := tables[name]; t != nil {
			for _, column := range t.columns {
				rows = append(rows, []string{"mail", name, column, "varchar", t.collation, "1"})
			}
		}
	}
	return rows
}

var (
	selectStatement = regexp.MustCompile(`^SELECT (.+?) FROM (.+?)(?: WHERE (.+?))?( LIMIT 1)?$`)
	firstRowsQuery  = regexp.MustCompile(`^SELECT \* FROM \(SELECT (.+) FROM (\w+) LIMIT (\d+)\) AS first_rows$`)
	shortenedColumn = regexp.MustCompile(`LEFT\(CONCAT\((\w+)\), \d+\) AS \w+`)
	listItem        = regexp.MustCompile(`(?:[^,(]|\([^)]*\))+`)
	rowCondition    = regexp.MustCompile(`^CASE WHEN (.+) THEN 1 ELSE 0 END$`)
	functionCall    = regexp.MustCompile(`^\w+\((.*)\)$`)
)

// A selection is a parsed query.
type selection struct {
	results    []string
	names      []string
	tables     []*table
	conditions []string
}

// evaluate returns the rows of a query. open returns a table by its name, or nil.
func evaluate(query string, open func(name string) *table) ([][]string, error) {
	query = strings.NewReplacer("`mail`.", "", "`", "").Replace(query)
	if parts := firstRowsQuery.FindStringSubmatch(query); parts != nil {
		rows, err := evaluate("SELECT "+shortenedColumn.ReplaceAllString(parts[1], "$1")+" FROM "+parts[2], open)
		limit, _ := strconv.Atoi(parts[3]) // The pattern has matched digits.
		return rows[:min(len(rows), limit)], err
	}
	parts := selectStatement.FindStringSubmatch(query)
	if parts == nil {
		return nil, fmt.Errorf("syntax error in %q", query)
	}
	s := selection{results: splitList(parts[1]), names: splitList(parts[2])}
	if parts[3] != "" {
		s.conditions = strings.Split(parts[3], " AND ")
	}
	for _, name := range s.names {
		t := open(name)
		if t == nil {
			return nil, fmt.Errorf("table %s does not exist", name)
		}
		s.tables = append(s.tables, t)
	}
	rows := s.join(nil)
	if hasLimit := parts[4] != ""; hasLimit {
		rows = rows[:min(len(rows), 1)]
	}
	return rows, nil
}

func splitList(list string) []string {
	items := listItem.FindAllString(list, -1)
	for i, item := range items {
		items[i] = strings.TrimSpace(item)
	}
	return items
}

// join returns the results for all combinations of rows that begin with the given ones, one from each table.
func (s selection) join(chosen [][]string) [][]string {
	if len(chosen) < len(s.tables) {
		var results [][]string
		for _, row := range s.candidates(len(chosen)) {
			results = append(results, s.join(append(slices.Clip(chosen), row))...)
		}
		return results
	}

	for _, condition := range s.conditions {
		if !s.holds(condition, chosen) {
			return nil
		}
	}
	var result []string
	for _, operand := range s.results {
		result = append(result, s.value(operand, chosen))
	}
	return [][]string{result}
}

// candidates returns the rows of a table that may meet the conditions. It uses the index if its first column must equal a literal.
func (s selection) candidates(position int) [][]string {
	t := s.tables[position]
	for _, condition := range s.conditions {
		left, right, _ := strings.Cut(condition, " = ")
		if position == 0 && left == t.columns[0] && strings.HasPrefix(right, "'") {
			return t.rowsWithKey(s.value(right, nil))
		}
	}
	return t.rows
}

func (s selection) holds(condition string, rows [][]string) bool {
	left, right, _ := strings.Cut(condition, " = ")
	if strings.HasPrefix(left, "BINARY(") {
		return s.value(left, rows) == s.value(right, rows)
	}
	return strings.EqualFold(s.value(left, rows), s.value(right, rows))
}

// value returns the value of an operand. A name that is no column stands for itself, as a number does.
func (s selection) value(operand string, rows [][]string) string {
	if strings.HasPrefix(operand, "'") {
		return strings.ReplaceAll(operand[1:len(operand)-1], "''", "'")
	}
	for i, t := range s.tables {
		if column := slices.Index(t.columns, strings.TrimPrefix(operand, s.names[i]+".")); column >= 0 {
			return rows[i][column]
		}
	}
	if match := rowCondition.FindStringSubmatch(operand); match != nil {
		return fmt.Sprint(s.holds(match[1], rows))
	}
	if match := functionCall.FindStringSubmatch(operand); match != nil {
		var joined strings.Builder
		for _, argument := range splitList(match[1]) {
			joined.WriteString(s.value(argument, rows))
		}
		return joined.String()
	}
	return operand
}
