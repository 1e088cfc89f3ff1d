package queryshape

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// CheckWholeKey returns an error if a query or a filter uses a part of the key. The keys of such a query cannot be listed.
func CheckWholeKey(query string) error {
	for _, match := range placeholder.FindAllString(query, -1) {
		if match != "%%" && match != "%s" && match != "%S" {
			return fmt.Errorf("its query has %s, a part of the key", match)
		}
	}
	return nil
}

// HasKey reports whether a text has a placeholder for the key or a part of it.
func HasKey(text string) bool {
	return verbsIn(text) != ""
}

// DumpQuery returns a query for the rows that an SQL query returns for all keys. It turns the first of these into the second:
//
//	SELECT goto FROM alias WHERE address = '%s' AND active = 1
//	SELECT address, goto FROM alias WHERE active = 1
func DumpQuery(query string, dialect Dialect) (string, error) {
	if err := CheckWholeKey(query); err != nil {
		return "", err
	}
	if uses := len(verbsIn(query)); uses != 1 {
		return "", fmt.Errorf("its query has %%s %d times", uses)
	}
	marked := markKey(query)
	tokens := tokenize(marked, dialect)
	if err := checkDumpable(marked, tokens); err != nil {
		return "", err
	}
	first, key := findKeyComparison(tokens)
	if first < 0 || !tokens[0].is("select") {
		return "", errors.New("its query has no condition column = '%s'")
	}

	firstResult := 1
	if tokens[firstResult].is("distinct") {
		firstResult++
	}
	columnTokens := tokens[first+1 : key-1] // between the keyword and "="
	keyColumn := marked[columnTokens[0].start:columnTokens[len(columnTokens)-1].end]
	edits := []textEdit{{start: tokens[firstResult].start, end: tokens[firstResult].start, text: keyColumn + ", "}}

	// The comparison goes together with the AND after it, or else with the keyword before it.
	switch next := key + 1; {
	case next == len(tokens):
		edits = append(edits, textEdit{start: tokens[first].start, end: tokens[key].end})
	case tokens[next].is("and"):
		edits = append(edits, textEdit{start: tokens[first].end, end: tokens[next].end})
	default:
		edits = append(edits, textEdit{start: tokens[first].start, end: tokens[next].start})
	}
	edits = append(edits, shiftOrderBy(parseTree(tokens))...)
	return strings.TrimSpace(applyEdits(marked, edits)), nil
}

// checkDumpable returns an error if a query has SQL that would change its meaning in a query for all keys.
func checkDumpable(marked string, tokens []token) error {
	where := -1
	for i, t := range tokens {
		if t.is("where") {
			where = i
		}
		if t.is("||") && where >= 0 { // In a condition, this may be MySQL's OR.
			return fmt.Errorf("its query has %s", strings.ReplaceAll(marked[tokens[where].start:t.end], keyMark, "%s"))
		}
		combinesRows := t.is("union", "intersect", "except", "group", "having", "count", "min", "max", "group_concat", "string_agg")
		isOtherAggregate := t.kind == function && t.is("sum", "avg", "array_agg", "bool_or", "bool_and")
		isSubquery := t.is("select") && i > 0
		if combinesRows || isOtherAggregate || isSubquery || t.is("or", "limit", "fetch", "top") {
			return fmt.Errorf("its query has %s", t.spelling)
		}
	}
	return nil
}

// findKeyComparison finds WHERE or AND, followed by column = '%s'. It returns the indexes of that keyword and of the key, or -1.
func findKeyComparison(tokens []token) (first, key int) {
	key = slices.IndexFunc(tokens, token.hasKey)
	if key < 3 || tokens[key].kind != literal || tokens[key].text != keyMark || !tokens[key-1].is("=") {
		return -1, -1
	}
	column := key - 2
	for column >= 2 && tokens[column-1].is(".") {
		column -= 2
	}
	if column == 0 || tokens[key-2].kind != word || !tokens[column-1].is("where", "and") {
		return -1, -1
	}
	return column - 1, key
}

// shiftOrderBy returns the edits that add one to the column numbers in ORDER BY, because the key becomes the first column.
func shiftOrderBy(query expression) []textEdit {
	_, order, _ := query.cut("order")
	_, order, _ = order.cut("by")
	var edits []textEdit
	for _, item := range order.split(",") {
		if len(item) == 0 || len(item) > 1 && !item[1].is(";", "asc", "desc", "nulls", "using") {
			continue
		}
		if position, err := strconv.Atoi(item[0].text); err == nil && item[0].kind == number {
			edits = append(edits, textEdit{start: item[0].start, end: item[0].end, text: strconv.Itoa(position + 1)})
		}
	}
	return edits
}

// A textEdit replaces a part of a query.
type textEdit struct {
	start, end int
	text       string
}

// applyEdits makes some edits, which must be in the order of their places.
func applyEdits(query string, edits []textEdit) string {
	for _, edit := range slices.Backward(edits) {
		query = query[:edit.start] + edit.text + query[edit.end:]
	}
	return query
}

// KeyColumnQueries returns a query with two columns for each column that a query may compare with the key. It combines each such column
// with each table, and leaves it to the server to reject the wrong guesses.
func KeyColumnQueries(query string, dialect Dialect) []string {
	marked := markKey(query)
	tokens := tokenize(marked, dialect)
	var p planner
	p.readQuery(parseTree(tokens), nil)

	var queries []string
	for _, c := range splitConditions(tokens) {
		for i, t := range c.tokens {
			if !c.hasKey || !mayBeColumn(c.tokens, i) {
				continue
			}
			for _, table := range p.tableItems {
				name := marked[table[0].start:table[len(table)-1].end]
				queries = append(queries, fmt.Sprintf("SELECT %s, 1 FROM %s", marked[t.start:t.end], name))
			}
		}
	}
	slices.Sort(queries)
	return slices.Compact(queries)
}

// mayBeColumn reports whether the token at an index is a name, but neither a keyword, nor a type, nor the qualifier of another name.
func mayBeColumn(tokens []token, index int) bool {
	t := tokens[index]
	if t.kind != word || t.hasKey() || isKeyword(t.text) || t.is("is", "null", "collate") {
		return false
	}
	isType := index > 0 && tokens[index-1].is("::", "as", "collate")
	return !isType && !hasTextAt(tokens, index+1, ".")
}

// MayChangeSession reports whether a query without placeholders may leave something in its session that a rollback does not remove, such
// as a variable or a lock.
func MayChangeSession(query string, dialect Dialect) bool {
	tokens := tokenize(query, dialect)
	for i, t := range tokens {
		startsStatement := i == 0 || tokens[i-1].is(";")
		switch {
		case t.kind == literal:
		case dialect == MySQL && (strings.Contains(t.text, "@") || t.is("call", "get_lock", "last_insert_id")):
			return true
		case dialect == PostgreSQL && strings.Contains(t.text, "advisory_lock"):
			return true
		case dialect == PostgreSQL && startsStatement && slices.Contains([]string{"commit", "end", "rollback", "abort", "prepare"}, t.text):
			return true
		}
	}
	return false
}
