package queryshape

// A source must have every key that Postfix's own query finds. To test that, the caller needs keys that do not come from the source. This
// file guesses where the database has them, from the text of the query alone.

import (
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// KeyColumnQueries returns a query with two columns for each column that a query may compare with the key. It combines each such column
// with each table, and leaves it to the server to reject the wrong guesses.
func KeyColumnQueries(query string, dialect Dialect) []string {
	tree, err := parse(query, dialect)
	if err != nil {
		return nil
	}
	var queries []string
	for _, column := range columnsBesideKey(tree) {
		for _, source := range tree.Sources {
			if source.Table != nil {
				queries = append(queries, "SELECT "+column+", 1 FROM "+asWritten(tree, source.Table))
			}
		}
	}
	slices.Sort(queries)
	return slices.Compact(queries)
}

// columnsBesideKey returns the columns in the conditions that contain the key, as they are written, but without their tables.
func columnsBesideKey(tree *sqltree.Tree) []string {
	var conditions []*sqltree.Expr
	for _, clauses := range tree.Selects {
		conditions = append(conditions, clauses.Where, clauses.Having)
	}
	for _, source := range tree.Sources {
		conditions = append(conditions, source.On)
	}

	var columns []string
	for _, condition := range conditions {
		for _, part := range condition.Split("and", "or", "&&", "||") {
			if !hasKeyOutsideSubqueries(part) {
				continue
			}
			for e := range tree.Within(part) {
				if e.Kind == sqltree.Column {
					lastPart := tree.TokenBefore(sqltree.Span{Start: e.End})
					columns = append(columns, lastPart.In(tree.Text))
				}
			}
		}
	}
	return columns
}

func hasKeyOutsideSubqueries(e *sqltree.Expr) bool {
	return e.Kind == sqltree.Text && hasKeyMark(e.Name) || slices.ContainsFunc(e.Args, hasKeyOutsideSubqueries)
}

func asWritten(tree *sqltree.Tree, name []sqltree.Token) string {
	var parts []string
	for _, part := range name {
		parts = append(parts, part.In(tree.Text))
	}
	return strings.Join(parts, ".")
}
