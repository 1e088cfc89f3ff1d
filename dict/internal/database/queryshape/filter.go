package queryshape

import (
	"slices"
	"strings"
)

// A filter is a condition on one row alone, such as used < quota or expires > NOW(). The reader selects its outcome instead of its
// columns. So a column that changes all the time withdraws no answer, and a row that expires does so at once.

// noteFilter records a condition if it is a filter. The condition must be an operand of AND or OR, for which NULL is as good as false.
func (p *planner) noteFilter(within *scope, condition expression) {
	renderer := filterRenderer{query: p.shape.marked, scope: within}
	if !renderer.render(condition) || renderer.table == nil {
		return
	}
	filter := "CASE WHEN " + strings.TrimSpace(renderer.text) + " THEN 1 ELSE 0 END"
	renderer.table.filters = append(renderer.table.filters, filter)
	p.filtered = append(p.filtered, condition)
}

// isFiltered reports whether a token of the query is a part of a filter.
func (p *planner) isFiltered(t token) bool {
	return slices.ContainsFunc(p.filtered, func(filter expression) bool {
		return filter[0].start <= t.start && t.end <= filter[len(filter)-1].end
	})
}

// isVolatile reports whether a token can change an answer although no cell and no filter changes.
func (p *planner) isVolatile(t token) bool {
	if p.isFiltered(t) {
		return false
	}
	isKnown := slices.Contains(harmlessFunctions(), t.text) || slices.Contains(formattingFunctions(), t.text)
	return t.kind == function && !isKnown || t.kind == word && readsClock(t)
}

func readsClock(t token) bool {
	return t.is("now", "curdate", "current_date", "current_timestamp", "localtimestamp", "unix_timestamp", "utc_timestamp", "utc_date")
}

// A filterRenderer writes a condition without the qualifiers of its columns.
type filterRenderer struct {
	query string // the result of markKey
	scope *scope

	text  string
	table *occurrence // of the columns so far
}

// render adds an expression, and reports whether that may be a part of a filter. A name that addColumn does not take must be a keyword.
func (r *filterRenderer) render(e expression) bool {
	for len(e) > 0 {
		name, rest := e.qualifiedName()
		if len(name) > 0 && r.addColumn(name) {
			e = rest
			continue
		}
		if !r.addNode(e[0]) {
			return false
		}
		e = e[1:]
	}
	return true
}

// addColumn adds a name if it is a column of the same occurrence as the previous ones.
func (r *filterRenderer) addColumn(name []string) bool {
	column, isColumn := r.scope.resolve(name)
	isOfOtherTable := r.table != nil && r.table != column.in
	mayBeKeyword := len(name) == 1 && isFilterKeyword(column.name)
	if !isColumn || isOfOtherTable || mayBeKeyword {
		return false
	}
	r.table = column.in
	r.text += " " + column.column().Name
	return true
}

// addNode adds anything but a column. It refuses whatever could fail for a row that the query itself never looks at, such as a division.
func (r *filterRenderer) addNode(n node) bool {
	if n.is("(") {
		r.text += "("
		isFilter := r.render(n.inner)
		r.text += ")"
		return isFilter
	}

	var isAllowed bool
	switch n.kind {
	case literal, number:
		isAllowed = !n.hasKey()
	case symbol:
		isAllowed = n.is("=", "<>", "!=", "<", "<=", ">", ">=", "+", "-", ",")
	case function:
		isAllowed = readsClock(n.token) || n.is("date_add", "date_sub", "coalesce", "ifnull", "lower", "upper", "length")
	case word:
		_, isColumn := r.scope.resolve([]string{n.text})
		isAllowed = n.quote == 0 && !isColumn && (readsClock(n.token) || isFilterKeyword(n.text))
	}
	r.text += " " + r.query[n.start:n.end]
	return isAllowed
}

func isFilterKeyword(text string) bool {
	return slices.Contains([]string{"and", "or", "not", "is", "null", "in", "between", "like", "interval", "second", "minute", "hour", "day",
		"week", "month", "year"}, text)
}
