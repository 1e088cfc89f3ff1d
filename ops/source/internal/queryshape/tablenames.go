package queryshape

// The reader must read no table that the query does not name, because the other tables of a database may hold private data. In
//
//	SELECT email FROM accounts WHERE user = '%u'
//
// only accounts is a table, even if the database has a table user too. This file finds the names that stand where SQL expects a table.
//
// The scan uses tokens instead of a parse tree. It therefore also works for queries that the parser refuses, and its result can be used
// to check the parser's. It tracks which clause it is in at each depth of parentheses, and takes the first name of each FROM item:
//
//	WITH                  begins inWith; the next name defines a common table expression
//	FROM, TABLE           begin inFrom; the next name is a table
//	JOIN or a comma       in inFrom, the next name is a table again
//	SELECT, WHERE, ...    begin inOtherClause

import (
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// A tableName is the name of a table as a query writes it, such as alias or mail.alias.
type tableName struct {
	schema string // in the query's spelling; empty if the name has none
	table  string // in lower case
}

// newTableName returns the name that consists of some parts between dots. There must be at least one.
func newTableName(parts []sqltree.Token) tableName {
	last := len(parts) - 1 // The Text of an unquoted word is in lower case, and its Spelling has the query's case.
	name := tableName{table: strings.ToLower(parts[last].Text)}
	if last > 0 {
		name.schema = parts[last-1].Spelling
	}
	return name
}

// mayMean reports whether the name can refer to a table. It ignores case, because the servers differ in when they do.
func (n tableName) mayMean(table CatalogTable) bool {
	if n.table != table.Word {
		return false
	}
	if n.schema == "" {
		return !table.NeedsSchema
	}
	return strings.EqualFold(n.schema, table.Schema)
}

// NamesTable reports whether the query names a table of the catalog.
func (s Shape) NamesTable(table CatalogTable) bool {
	return slices.ContainsFunc(s.tableNames, func(name tableName) bool { return name.mayMean(table) })
}

// ScanTables returns a shape that knows nothing but the tables of a query. It does not use the parser.
func ScanTables(query string, dialect Dialect) Shape {
	var shape Shape
	shape.noteTables(scanTableNames(markKey(query), dialect))
	return shape
}

// A clause is the part of a query that the scan is in.
type clause int

const (
	inExpression clause = iota // in parentheses without a SELECT, where FROM may belong to a function: TRIM('.' FROM user)
	inWith                     // in the list of common table expressions
	inFrom                     // in the list of tables, including the conditions of its joins
	inOtherClause
)

// A scanLevel is the state of the scan at one depth of parentheses.
type scanLevel struct {
	clause      clause
	expectsName bool // the next token begins an item of the FROM or WITH clause

	// commonTables are the names that WITH has defined so far, which hide the stored tables of the same name. Unless the clause is
	// recursive, a name takes effect only after its definition. Until then it is in pendingName.
	commonTables []string
	pendingName  string
	isRecursive  bool
}

// scanTableNames returns the names of the stored tables in a query. A text in double quotes counts as a name, which it is on some servers.
// In marked, markKey has replaced placeholders such as %u with marks. A name that contains one varies with the key, and is left out.
func scanTableNames(marked string, dialect Dialect) []tableName {
	tokens := sqltree.Tokenize(marked, dialect.syntax("ANSI_QUOTES"))
	var names []tableName
	level := scanLevel{clause: inOtherClause}
	var outerLevels []scanLevel
	var previous sqltree.Token
	for i, token := range tokens {
		switch {
		case token.Is("(", "["):
			inner := level.nested()
			level.expectsName = false
			outerLevels = append(outerLevels, level)
			level = inner
		case token.Is(")", "]") && len(outerLevels) > 0:
			level = outerLevels[len(outerLevels)-1]
			outerLevels = outerLevels[:len(outerLevels)-1]
		case level.expectsName && isName(token):
			if name, isStored := level.takeName(tokens[i:]); isStored {
				names = append(names, name)
			}
		case !previous.Is("."): // After a dot, even a keyword is a name.
			level.takeKeyword(token, previous)
		}
		previous = token
	}
	return names
}

// nested returns the state after an opening parenthesis. In place of a table, that may begin further tables: FROM (box JOIN zone).
func (l *scanLevel) nested() scanLevel {
	inner := scanLevel{commonTables: slices.Clone(l.commonTables)}
	if l.clause == inFrom && l.expectsName {
		inner.clause = inFrom
		inner.expectsName = true
	}
	return inner
}

// isName reports whether a token at the start of an item is a name, rather than one of the keywords that can stand there.
func isName(token sqltree.Token) bool {
	return token.Kind == sqltree.WordToken && !token.Is("select", "with", "recursive", "values", "table", "lateral", "only")
}

// takeName handles the name with which some tokens begin. isStored is false for a function and for a common table expression.
func (l *scanLevel) takeName(tokens []sqltree.Token) (name tableName, isStored bool) {
	l.expectsName = false
	if l.clause == inWith {
		l.pendingName = tokens[0].Text
		if l.isRecursive {
			l.endDefinition()
		}
		return tableName{}, false
	}

	parts := []sqltree.Token{tokens[0]}
	rest := tokens[1:]
	for len(rest) >= 2 && rest[0].Is(".") {
		parts = append(parts, rest[1])
		rest = rest[2:]
	}
	name = newTableName(parts)
	isFunction := len(rest) > 0 && rest[0].Is("(")
	isCommonTable := name.schema == "" && slices.Contains(l.commonTables, name.table)
	return name, !isFunction && !isCommonTable && !hasKeyMark(name.schema+name.table)
}

// takeKeyword changes the state for a token that begins a clause, or an item of the present clause.
func (l *scanLevel) takeKeyword(token, previous sqltree.Token) {
	beginsQuery := previous.Text == "" || previous.Is("(", ";")
	switch {
	case token.Is("with") && beginsQuery: // This excludes WITH ORDINALITY and WITH ROLLUP.
		l.clause = inWith
		l.expectsName = true
	case token.Is("recursive"):
		l.isRecursive = true
	case token.Is(",") && l.clause == inWith:
		l.endDefinition()
		l.expectsName = true
	case token.Is("select", "values", "where", "group", "having", "window", "order", "limit", "union", "intersect", "except", ";"):
		l.endDefinition()
		l.clause = inOtherClause
		l.expectsName = false
	case token.Is("from") && l.clause == inOtherClause && !previous.Is("distinct"): // IS DISTINCT FROM is an operator.
		l.clause = inFrom
		l.expectsName = true
	case token.Is("table"): // TABLE alias is short for SELECT * FROM alias.
		l.endDefinition()
		l.clause = inFrom
		l.expectsName = true
	case token.Is(",", "join", "straight_join") && l.clause == inFrom && !previous.Is("for"): // USE INDEX FOR JOIN is a hint.
		l.expectsName = true
	}
}

// endDefinition lets the name that WITH has defined last take effect.
func (l *scanLevel) endDefinition() {
	if l.pendingName != "" {
		l.commonTables = append(l.commonTables, l.pendingName)
		l.pendingName = ""
	}
}
