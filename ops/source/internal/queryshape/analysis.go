package queryshape

// A fallback copy can infer that a key is not found only if it has read every column that the query compares with the key. The analysis
// finds those columns. This file walks the queries and their clauses, and expression.go the expressions in them.
//
// Invariant: a value that contains the key ends up in a supported comparison (comparison.go), or in the result of the query, or it causes a
// doubt. So the walk visits every expression, and passes each one that is used in any other way to forbidKey.

import (
	"slices"
	"strconv"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

const (
	orderDoubt  = "its query compares keys by more than equality"
	hiddenDoubt = "the server does not show the columns of its query"
)

// An analysis holds what is known about one SQL query.
type analysis struct {
	Matching
	tree    *sqltree.Tree
	dialect Dialect
	catalog []CatalogTable

	selects  []*scope // one for each SELECT
	values   map[*sqltree.Expr]value
	patterns []Pattern // the conditions such as '%s' REGEXP destination

	// comparisons has the equalities of which one must hold for a condition to be true. "a IN (b, c)" has a = b and a = c.
	comparisons map[*sqltree.Expr][]comparison

	// withKey has all comparisons whose right side contains the key, wherever they stand.
	withKey []comparison

	// roles has the roles by column name, for all tables alike. The planner later adds Watched, which means that a change matters.
	roles map[string]Role

	// usesAllColumns says that the result depends on columns that the query does not name, as with SELECT *.
	usesAllColumns bool
}

func analyze(parsed parsedSQL, catalog []CatalogTable) *analysis {
	a := &analysis{
		Matching:    newMatching(parsed.tree.Text),
		tree:        parsed.tree,
		dialect:     parsed.dialect,
		catalog:     catalog,
		values:      map[*sqltree.Expr]value{},
		comparisons: map[*sqltree.Expr][]comparison{},
		roles:       map[string]Role{},
	}
	for _, statement := range a.tree.Statements {
		a.useAnyColumn(a.walkQuery(statement, nil))
	}
	a.checkDelimiters()
	slices.SortFunc(a.selects, func(x, y *scope) int { return x.start - y.start })
	return a
}

// forbidKey records a doubt if a value contains the key.
func (a *analysis) forbidKey(v value, doubt string) {
	if v.hasKey() {
		a.doubt(doubt)
	}
}

// useAnyColumn describes a value that may come from any column of a relation. If the columns come from a table or from "*", which
// isUnordered says, it records that all of them matter.
func (a *analysis) useAnyColumn(r relation) value {
	a.usesAllColumns = a.usesAllColumns || r.isUnordered
	return r.anyColumn()
}

// walkQuery analyzes all clauses of a query, and describes the columns that it returns. outer is nil unless the query is nested.
func (a *analysis) walkQuery(query *sqltree.Query, outer *scope) relation {
	within := &scope{outer: a.defineCommonTables(query, outer)}
	if query.Select != nil {
		a.walkSelect(query.Select, within)
	} else {
		within.results = a.combineParts(query, within.outer)
	}
	a.checkSortKeys(query.OrderBy, within)
	for _, limit := range query.Limits {
		a.forbidKey(a.evaluate(limit, within), orderDoubt)
	}
	return within.results
}

// defineCommonTables returns a scope with the tables that the WITH of a query defines.
func (a *analysis) defineCommonTables(query *sqltree.Query, outer *scope) *scope {
	const recursionDoubt = "its query compares keys with the rows of a recursion"
	defined := &scope{outer: outer, commonTables: map[string]relation{}}
	if query.IsRecursive {
		for _, table := range query.With {
			defined.commonTables[table.Name] = relation{doubt: recursionDoubt}
		}
	}
	for _, table := range query.With {
		described := a.renameColumns(a.walkSubquery(table.Query, defined), table.Columns)
		if query.IsRecursive {
			a.forbidKey(described.anyColumn(), recursionDoubt)
		}
		defined.commonTables[table.Name] = described
	}
	return defined
}

// combineParts describes the columns of a UNION or the like. They have the names of the first part.
func (a *analysis) combineParts(query *sqltree.Query, outer *scope) relation {
	combined := a.walkQuery(query.Parts[0], outer)
	for i, operator := range query.Operators {
		next := a.walkQuery(query.Parts[i+1], outer)
		columns := slices.Clone(combined.columns)
		for position := range columns {
			columns[position].value = anyOf(a.useColumnAt(combined, position), a.useColumnAt(next, position))
		}
		comparesRows := !strings.HasPrefix(operator, "union") // INTERSECT or EXCEPT
		hasUnknownColumns := combined.doubt != ""
		if comparesRows || hasUnknownColumns {
			a.forbidKey(anyOf(combined.anyColumn(), next.anyColumn()), orderDoubt)
		}
		combined.columns = columns
		if operator == "union" { // UNION ALL keeps duplicates.
			a.recordDuplicateRemoval(combined)
		}
	}
	return combined
}

// useColumnAt describes the column at a position, counted from zero. If it cannot tell which one that is, it uses all columns.
func (a *analysis) useColumnAt(r relation, position int) value {
	if r.isUnordered || position < 0 || position >= len(r.columns) {
		return a.useAnyColumn(r)
	}
	return r.columns[position].value
}

// renameColumns gives new names to the first columns of a relation, as in FROM (SELECT ...) AS t (a, b). The old names stay valid.
func (a *analysis) renameColumns(r relation, names []string) relation {
	var columns []namedValue
	for position, name := range names {
		columns = append(columns, namedValue{name: name, value: a.useColumnAt(r, position).indirect()})
	}
	r.columns = append(columns, r.columns...)
	return r
}

// walkSelect fills the scope of a SELECT.
func (a *analysis) walkSelect(clauses *sqltree.Select, within *scope) {
	within.start = clauses.Start
	a.selects = append(a.selects, within)
	a.walkFrom(clauses.From, within)
	if clauses.Where != nil {
		within.conditions = append(within.conditions, clauses.Where)
		within.required = append(within.required, clauses.Where)
	}
	for _, condition := range within.conditions {
		a.evaluateCondition(condition, within)
	}

	within.results = a.evaluateResults(clauses.Results, within)
	if clauses.IsDistinct && len(clauses.From) > 0 {
		a.recordDuplicateRemoval(within.results)
	}
	a.checkSortKeys(slices.Concat(clauses.GroupBy, clauses.DistinctOn), within)
	if clauses.Having != nil {
		a.evaluateCondition(clauses.Having, within)
	}
}

// evaluateResults describes the columns between SELECT and FROM.
func (a *analysis) evaluateResults(results []sqltree.Result, within *scope) relation {
	var all relation
	for _, result := range results {
		if result.Kind != sqltree.Star {
			all.columns = append(all.columns, namedValue{name: result.ColumnName(), value: a.evaluate(result.Expr, within)})
			continue
		}
		all.isUnordered = true
		for _, source := range within.sourcesFor(result.Qualifier) {
			all.columns = append(all.columns, source.columns...)
			if source.doubt != "" {
				all.doubt = source.doubt
			}
		}
	}
	return all
}

// checkSortKeys examines the expressions by which rows are sorted or grouped. A number stands for the result at that position.
func (a *analysis) checkSortKeys(keys []*sqltree.Expr, within *scope) {
	for _, key := range keys {
		if position, err := strconv.Atoi(key.Name); key.Kind == sqltree.Number && err == nil {
			a.checkOrder(a.useColumnAt(within.results, position-1))
		} else {
			a.checkOrder(a.evaluate(key, within))
		}
	}
}

// checkOrder records a doubt if the order of some rows may depend on the key:
//
//	ORDER BY CONCAT('%u', '@', base)   no doubt: all rows begin with the same text, so base alone decides
//	ORDER BY CONCAT(base, '%u')        a doubt: "a" and "ab" change places between the keys "a" and "z"
func (a *analysis) checkOrder(sorted value) {
	for _, f := range sorted {
		isLikeOtherForms := f.text == sorted[0].text
		if !f.hasKeyOnlyAtStart() || !isLikeOtherForms || f.doubt != "" {
			a.forbidKey(sorted, orderDoubt)
		}
	}
}

// hasKeyOnlyAtStart reports whether the form begins with the key or a part of it, and has it nowhere else. A mark is one byte.
func (f form) hasKeyOnlyAtStart() bool {
	return countKeyMarks(f.text) == 1 && hasKeyMark(f.text[:1])
}

// recordDuplicateRemoval examines DISTINCT and UNION, which compare the rows with each other. For example, SELECT goto FROM alias UNION
// SELECT '%s' returns one row less if the key equals a goto. So that column counts as compared with the key.
func (a *analysis) recordDuplicateRemoval(rows relation) {
	for _, column := range rows.columns {
		for _, f := range column.value {
			if f.isColumnAlone() {
				a.recordAsComparedWithKeys(f, column.value)
			}
		}
	}
}

// recordAsComparedWithKeys records a comparison of a stored column with each of some forms that contains the key.
func (a *analysis) recordAsComparedWithKeys(stored form, others value) {
	for _, other := range others {
		if other.hasKey() {
			a.roles[stored.columns[0].name] |= Name
			a.withKey = append(a.withKey, comparison{left: stored, right: other})
		}
	}
}

// walkSubquery analyzes a nested query, and describes the columns that it returns to the enclosing one.
//
// A returned form without the key becomes indirect: a comparison with it does not show which rows matter. In '%s' IN (SELECT name FROM box
// LIMIT 5), a new row with any name can displace the one that equals the key. A form with the key, such as <%u>@<target>, stays direct,
// because a row of the enclosing query that equals it must still contain that part of the key.
func (a *analysis) walkSubquery(query *sqltree.Query, outer *scope) relation {
	returned := a.walkQuery(query, outer)
	for i, column := range returned.columns {
		returned.columns[i].value = column.with(func(f *form) { f.isIndirect = f.isIndirect || !f.hasKey() })
		if !returned.isUnordered { // SELECT * says nothing about what each column holds.
			a.recordSubresult(column.value)
		}
	}
	return returned
}

// recordSubresult records the hint that a subquery returns the columns in a value, which may therefore hold addresses or domains.
func (a *analysis) recordSubresult(returned value) {
	for _, f := range returned {
		for _, stored := range f.columns {
			a.roles[stored.name] |= Subresult
		}
	}
}
