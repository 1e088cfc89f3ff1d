package queryshape

// This file finds the names of the tables in an SQL query. It scans tokens instead of a parse tree. So it also works for a query that the
// parser refuses, and its result can be used to check the parser's.
//
// The scan remembers which clause it is in, and takes the first name of each item in a FROM clause. Each pair of parentheses has a state of
// its own. For example:
//
//	SELECT goto                 begins inOtherClause
//	FROM alias a                begins inFrom; alias is a table
//	JOIN (                      another item follows, and a nested state begins
//	  SELECT name FROM domain   domain is a table
//	) d ON a.domain = d.name    the outer state is back; no item begins here, so no name is a table
//	WHERE address = '%s'        begins inOtherClause

import "postraft/ops/source/internal/queryshape/sqltree"

// A clause is the part of a query that the scan is in.
type clause int

const (
	inExpression clause = iota // in parentheses without a SELECT, where FROM may belong to a function: TRIM('.' FROM user)
	inWith                     // in the list of common table expressions
	inFrom                     // in the list of tables, including the conditions of its joins
	inOtherClause
)

// A scanState is the state of the scan at one depth of parentheses.
type scanState struct {
	clause      clause
	expectsName bool      // the next token begins an item of the FROM or WITH clause
	with        withScope // the names that are not those of stored tables
}

// scanTableNames returns the names of the stored tables in a query. The query must be a result of markKey, which replaces placeholders such
// as %u. A text in double quotes counts as a name, which it is on some servers.
func scanTableNames(markedQuery string, dialect Dialect) []tableName {
	tokens := sqltree.Tokenize(markedQuery, dialect.syntax("ANSI_QUOTES"))
	var names []tableName
	state := scanState{clause: inOtherClause}
	var outerStates []scanState
	var previous sqltree.Token
	for i, token := range tokens {
		isItemName := state.expectsName && isName(token)
		switch {
		case token.Is("(", "["):
			inner := state.nested()
			state.expectsName = false
			outerStates = append(outerStates, state)
			state = inner
		case token.Is(")", "]") && len(outerStates) > 0:
			last := len(outerStates) - 1
			state = outerStates[last]
			outerStates = outerStates[:last]
		case isItemName && state.clause == inWith:
			state.with.beginDefinition(token.Text)
			state.expectsName = false
		case isItemName:
			if name, isStored := storedTableAt(tokens[i:], state.with); isStored {
				names = append(names, name)
			}
			state.expectsName = false
		case !previous.Is("."): // After a dot, even a keyword is a name.
			state.handleKeyword(token, previous)
		}
		previous = token
	}
	return names
}

// nested returns the state after an opening parenthesis. In place of a table, that may begin further tables: FROM (box JOIN zone).
func (s *scanState) nested() scanState {
	if s.clause == inFrom && s.expectsName {
		return scanState{clause: inFrom, expectsName: true, with: s.with.nested()}
	}
	return scanState{clause: inExpression, with: s.with.nested()}
}

// handleKeyword changes the state for a token that begins a clause, or an item of the present clause. It ignores all other tokens.
func (s *scanState) handleKeyword(token, previous sqltree.Token) {
	beginsQuery := previous.Text == "" || previous.Is("(", ";")
	switch {
	case token.Is("with") && beginsQuery: // This excludes WITH ORDINALITY and WITH ROLLUP.
		s.beginItem(inWith)
	case token.Is("recursive"):
		s.with.isRecursive = true
	case token.Is(",") && s.clause == inWith:
		s.with.endDefinition()
		s.beginItem(inWith)
	case token.Is("select", "values", "where", "group", "having", "window", "order", "limit", "union", "intersect", "except", ";"):
		s.with.endDefinition()
		s.clause = inOtherClause
		s.expectsName = false
	case token.Is("from") && s.clause == inOtherClause && !previous.Is("distinct"): // IS DISTINCT FROM is an operator.
		s.beginItem(inFrom)
	case token.Is("table"): // TABLE alias is short for SELECT * FROM alias.
		s.with.endDefinition()
		s.beginItem(inFrom)
	case token.Is(",", "join", "straight_join") && s.clause == inFrom && !previous.Is("for"): // USE INDEX FOR JOIN is a hint.
		s.beginItem(inFrom)
	}
}

// beginItem makes the next name the beginning of an item in a WITH or FROM clause.
func (s *scanState) beginItem(in clause) {
	s.clause = in
	s.expectsName = true
}

// isName reports whether a token at the start of an item is a name, rather than one of the keywords that can stand there.
func isName(token sqltree.Token) bool {
	return token.Kind == sqltree.WordToken && !token.Is("select", "with", "recursive", "values", "table", "lateral", "only")
}

// storedTableAt returns the name with which an item of a FROM clause begins. isStored is false unless that name stands for one stored table.
func storedTableAt(tokens []sqltree.Token, with withScope) (name tableName, isStored bool) {
	parts := []sqltree.Token{tokens[0]}
	rest := tokens[1:]
	for len(rest) >= 2 && rest[0].Is(".") {
		parts = append(parts, rest[1])
		rest = rest[2:]
	}
	name = newTableName(parts)
	isFunction := len(rest) > 0 && rest[0].Is("(")
	variesWithKey := hasKeyMark(name.schema + name.table) // An example is FROM users_%d.
	return name, !isFunction && !variesWithKey && !with.hides(name)
}
