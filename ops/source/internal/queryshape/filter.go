package queryshape

// A filter is a condition on one row alone, such as used < quota or expires > NOW(). A fallback copy reads its outcome for each row instead
// of its columns. So a column that changes all the time withdraws no answer, and a row that expires does so at once.
//
// The server then evaluates the filter for all rows, also for those that the query's other conditions would have excluded. So a filter
// must not be able to fail. That rules out arithmetic on columns: "quota - used" fails in MySQL if both are unsigned and quota is zero.

import (
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// noteFilter records a condition if it is a filter. The condition must be an operand of AND or OR, for which NULL is as good as false.
func (p *planner) noteFilter(condition *sqltree.Expr) {
	var table *tableUse
	columns := map[sqltree.Span]string{} // the quoted name for each column in the text
	for e := range p.tree.Within(condition) {
		if !p.isAllowedInFilter(e) {
			return
		}
		if e.Kind != sqltree.Column {
			continue
		}
		column := p.values[e][0].columns[0]
		if table != nil && table != column.table {
			return
		}
		table = column.table
		columns[e.Span] = column.column().Name
	}
	if table == nil || table.scope == nil {
		return
	}
	table.filters = append(table.filters, "CASE WHEN "+p.withoutQualifiers(condition, columns)+" THEN 1 ELSE 0 END")
	p.filters = append(p.filters, condition)
}

func (p *planner) isInFilter(span sqltree.Span) bool {
	return slices.ContainsFunc(p.filters, func(filter *sqltree.Expr) bool { return filter.Contains(span) })
}

// isAllowedInFilter reports whether one node of the tree is independent of the key, and cannot fail for some rows.
func (p *planner) isAllowedInFilter(e *sqltree.Expr) bool {
	switch e.Kind {
	case sqltree.Text:
		return !hasKeyMark(e.Name)
	case sqltree.Number:
		return !strings.Contains(e.Name, ".")
	case sqltree.Null, sqltree.Row:
		return true
	case sqltree.Interval:
		return !p.hasColumn(e)
	case sqltree.Column:
		forms := p.values[e]
		return len(forms) == 1 && forms[0].isColumnAlone() && forms[0].columns[0].name == e.Name && !forms[0].isIndirect
	case sqltree.Call:
		safeFunctions := append(clockFunctions(), "date_add", "date_sub", "coalesce", "ifnull", "lower", "upper", "length")
		return slices.Contains(safeFunctions, e.Name)
	case sqltree.Operator:
		return p.isSafeOperator(e)
	default:
		return false
	}
}

func (p *planner) isSafeOperator(e *sqltree.Expr) bool {
	switch e.Name {
	case "and", "or", "not", "=", "<>", "!=", "<", "<=", ">", ">=", "in", "not in", "between", "not between",
		"is null", "is not null", "is true", "is not true", "is false", "is not false":
		return true
	case "like", "not like":
		return len(e.Args) == 2 && !p.hasColumn(e.Args[1]) // PostgreSQL refuses a pattern that ends with a backslash.
	case "+", "-":
		isDateArithmetic := e.Args[len(e.Args)-1].Kind == sqltree.Interval
		return isDateArithmetic || !p.hasColumn(e)
	default:
		return false
	}
}

func (p *planner) hasColumn(outer *sqltree.Expr) bool {
	for e := range p.tree.Within(outer) {
		if e.Kind == sqltree.Column {
			return true
		}
	}
	return false
}

// withoutQualifiers returns the text of a condition, with the given names in place of its columns. The hashes of stored rows depend on
// that text, so even its spaces must stay as they are: one before each token, except a parenthesis.
func (p *planner) withoutQualifiers(condition *sqltree.Expr, columns map[sqltree.Span]string) string {
	var text strings.Builder
	for _, token := range p.tree.Tokens {
		if !condition.Contains(token.Span) {
			continue
		}
		spelling := token.In(p.tree.Text)
		for span, name := range columns {
			if span.Contains(token.Span) {
				spelling = ""
			}
			if span.Start == token.Start {
				spelling = name
			}
		}
		if spelling != "" && !token.Is("(", ")") {
			text.WriteString(" ")
		}
		text.WriteString(spelling)
	}
	return strings.TrimSpace(text.String())
}
