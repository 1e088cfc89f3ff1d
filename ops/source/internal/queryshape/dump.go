package queryshape

// A source replaces the lookups in an SQL table with a list of all its entries. This file derives the query for that list from Postfix's
// query for one key. It moves the compared column into the result, and leaves the rest of the text as it is:
//
//	SELECT goto FROM alias WHERE address = '%s' AND active = 1
//	SELECT address, goto FROM alias WHERE active = 1
//
// That is right only if each row of the result belongs to one key, and does not depend on other rows. So LIMIT, OR, aggregates and
// subqueries are refused.

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// DumpQuery returns a query for the rows that an SQL query returns for all keys. The error says why there is none.
func DumpQuery(query string, dialect Dialect) (string, error) {
	if err := CheckWholeKey(query); err != nil {
		return "", err
	}
	if uses := countKeyMarks(markKey(query)); uses != 1 {
		return "", fmt.Errorf("its query has %%s %d times", uses)
	}
	tree, err := parse(query, dialect)
	if err != nil {
		return "", fmt.Errorf("its query is not understood, because %w", err)
	}
	if obstacle := dumpObstacle(tree); obstacle != "" {
		return "", errors.New("its query has " + obstacle)
	}
	only := tree.Selects[0]
	condition := findKeyCondition(tree, only)
	if condition == nil {
		return "", errors.New("its query has no condition column = '%s'")
	}

	edits := []textEdit{insertResult(tree, only, condition.Args[0]), removeCondition(tree, condition)}
	edits = append(edits, shiftPositions(tree.Statements[0].OrderBy)...)
	return strings.TrimSpace(applyEdits(tree.Text, edits)), nil
}

// dumpObstacle returns the SQL that would change its meaning in a query for all keys, or "" if there is none.
func dumpObstacle(tree *sqltree.Tree) string {
	statement := tree.Statements[0]
	only := statement.Select
	switch {
	case len(statement.Operators) > 0:
		return strings.ToUpper(statement.Operators[0])
	case only == nil || len(tree.Selects) > 1:
		return "SELECT in parentheses, or more than once"
	case len(statement.Limits) > 0:
		return "LIMIT"
	case len(only.GroupBy) > 0:
		return "GROUP BY"
	case only.Having != nil:
		return "HAVING"
	case len(only.DistinctOn) > 0:
		return "DISTINCT ON"
	}

	for _, e := range tree.Exprs {
		isAggregate := e.Is(sqltree.Call, "count", "min", "max", "sum", "avg", "group_concat", "string_agg", "array_agg", "bool_or", "bool_and")
		if isAggregate || e.Is(sqltree.Operator, "or") {
			return strings.ToUpper(e.Name)
		}

		// Whether MySQL reads this as OR depends on its settings.
		if e.Is(sqltree.Operator, "||", "concat") && only.Where != nil && e.Start >= only.Where.Start {
			return "|| in a condition"
		}
	}
	return ""
}

// findKeyCondition returns the condition column = '%s', if each row of the result must meet it and it follows WHERE or AND.
func findKeyCondition(tree *sqltree.Tree, only *sqltree.Select) *sqltree.Expr {
	required := only.Where.Split("and")
	keepsAllRows := slices.ContainsFunc(only.From, func(s *sqltree.Source) bool { return s.Join == sqltree.RightOrFullJoin })
	for _, source := range only.From {
		if source.Join == sqltree.InnerJoin && !keepsAllRows {
			required = append(required, source.On.Split("and")...)
		}
	}
	for _, e := range required {
		comparesKey := e.Is(sqltree.Operator, "=") && e.Args[0].Kind == sqltree.Column && e.Args[1].Is(sqltree.Text, wholeKeyMark)
		if comparesKey && tree.TokenBefore(e.Span).Is("where", "and") {
			return e
		}
	}
	return nil
}

type textEdit struct {
	sqltree.Span
	text string
}

// insertResult returns the edit that makes a column the first result.
func insertResult(tree *sqltree.Tree, only *sqltree.Select, column *sqltree.Expr) textEdit {
	first := only.Results[0].Span
	for tree.TokenBefore(first).Is("(") {
		first = tree.TokenBefore(first).Span
	}
	text := column.In(tree.Text) + ", "
	if tree.TokenBefore(first).End == first.Start { // as in DISTINCT(goto)
		text = " " + text
	}
	return textEdit{Start: first.Start, End: first.Start, text: text}
}

// removeCondition returns the edit that removes a condition together with the AND after it, or else with the keyword before it.
func removeCondition(tree *sqltree.Tree, condition *sqltree.Expr) textEdit {
	before := tree.TokenBefore(condition.Span)
	after := tree.TokenAfter(condition.Span)
	if after.Is("and") {
		return textEdit{Start: before.End, End: after.End}
	}
	return textEdit{Start: before.Start, End: max(after.Start, condition.End)}
}

// shiftPositions returns the edits that add one to the column numbers in ORDER BY, because the key becomes the first column.
func shiftPositions(orderBy []*sqltree.Expr) []textEdit {
	var edits []textEdit
	for _, key := range orderBy {
		if position, err := strconv.Atoi(key.Name); key.Kind == sqltree.Number && err == nil {
			edits = append(edits, textEdit{Span: key.Span, text: strconv.Itoa(position + 1)})
		}
	}
	return edits
}

// applyEdits makes some edits, which must be in the order of their places.
func applyEdits(query string, edits []textEdit) string {
	for _, edit := range slices.Backward(edits) {
		query = query[:edit.Start] + edit.text + query[edit.End:]
	}
	return query
}
