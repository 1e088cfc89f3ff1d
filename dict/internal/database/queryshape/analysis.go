package queryshape

// The analysis follows the lookup key through the tree of an SQL query. It describes the value of each expression (value.go), from the
// leaves up, and so learns which columns the key is compared with. This file walks the queries and their clauses, and expression.go the
// expressions in them.
//
// Invariant: a value that contains the key ends up in a listed comparison (comparison.go), or in the result of the query, or it causes a
// doubt. So the walk visits every expression, and passes each one that is used in any other way to forbidKey.

import (
	"slices"
	"strconv"
	"strings"

	"postraft/dict/internal/database/queryshape/sqltree"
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

	selects     []*scope
	values      map[*sqltree.Expr]value
	comparisons map[*sqltree.Expr][]comparison // for a condition that is true only if one of them is
	patterns    []Pattern

	// withKey has all comparisons whose right side contains the key, wherever they stand.
	withKey []comparison

	// roles has the roles other than Watched. They apply to the columns of that name in all tables.
	roles map[string]Role

	// usesAllColumns says that the result depends on columns that the query does not name, as with SELECT *.
	usesAllColumns bool
}

// analyze walks all statements of a query.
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
		a.anyColumnOf(a.query(statement, nil))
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

// anyColumnOf describes a value that may come from any column of a relation.
func (a *analysis) anyColumnOf(r relation) value {
	a.usesAllColumns = a.usesAllColumns || r.isUnordered
	return r.anyColumn()
}

// query describes the columns that a query returns.
func (a *analysis) query(query *sqltree.Query, outer *scope) relation {
	within := &scope{outer: a.withCommonTables(query, outer)}
	if query.Select != nil {
		a.selectClauses(query.Select, within)
	} else {
		within.results = a.combineParts(query, within.outer)
	}
	a.sortKeys(query.OrderBy, within)
	for _, limit := range query.Limits {
		a.forbidKey(a.evaluate(limit, within), orderDoubt)
	}
	return within.results
}

// withCommonTables returns a scope with the tables that the WITH of a query defines.
func (a *analysis) withCommonTables(query *sqltree.Query, outer *scope) *scope {
	const recursionDoubt = "its query compares keys with the rows of a recursion"
	defined := &scope{outer: outer, commonTables: map[string]relation{}}
	if query.IsRecursive {
		for _, table := range query.With {
			defined.commonTables[table.Name] = relation{doubt: recursionDoubt}
		}
	}
	for _, table := range query.With {
		described := a.renamed(a.subquery(table.Query, defined), table.Columns)
		if query.IsRecursive {
			a.forbidKey(described.anyColumn(), recursionDoubt)
		}
		defined.commonTables[table.Name] = described
	}
	return defined
}

// combineParts describes the columns of a UNION or the like. They have the names of the first part.
func (a *analysis) combineParts(query *sqltree.Query, outer *scope) relation {
	combined := a.query(query.Parts[0], outer)
	for i, operator := range query.Operators {
		next := a.query(query.Parts[i+1], outer)
		columns := slices.Clone(combined.columns)
		for position := range columns {
			columns[position].value = anyOf(a.columnAt(combined, position), a.columnAt(next, position))
		}
		if !strings.HasPrefix(operator, "union") || combined.doubt != "" {
			a.forbidKey(anyOf(combined.anyColumn(), next.anyColumn()), orderDoubt)
		}
		combined.columns = columns
		if operator == "union" {
			a.removeDuplicates(combined)
		}
	}
	return combined
}

// columnAt describes the column at a position, counted from zero.
func (a *analysis) columnAt(r relation, position int) value {
	if r.isUnordered || position < 0 || position >= len(r.columns) {
		return a.anyColumnOf(r)
	}
	return r.columns[position].value
}

// renamed gives new names to the first columns of a relation.
func (a *analysis) renamed(r relation, names []string) relation {
	var columns []namedValue
	for position, name := range names {
		columns = append(columns, namedValue{name: name, value: a.columnAt(r, position).indirect()})
	}
	r.columns = append(columns, r.columns...)
	return r
}

// selectClauses fills the scope of a SELECT.
func (a *analysis) selectClauses(clauses *sqltree.Select, within *scope) {
	within.start = clauses.Start
	a.selects = append(a.selects, within)
	a.fromClause(clauses.From, within)
	if clauses.Where != nil {
		within.conditions = append(within.conditions, clauses.Where)
		within.required = append(within.required, clauses.Where)
	}
	for _, condition := range within.conditions {
		a.condition(condition, within)
	}

	within.results = a.results(clauses.Results, within)
	if clauses.IsDistinct && len(clauses.From) > 0 {
		a.removeDuplicates(within.results)
	}
	a.sortKeys(slices.Concat(clauses.GroupBy, clauses.DistinctOn), within)
	if clauses.Having != nil {
		a.condition(clauses.Having, within)
	}
}

func (a *analysis) results(results []sqltree.Result, within *scope) relation {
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

// sortKeys examines the expressions by which rows are sorted or grouped. A number stands for the result at that position.
func (a *analysis) sortKeys(keys []*sqltree.Expr, within *scope) {
	for _, key := range keys {
		if position, err := strconv.Atoi(key.Name); key.Kind == sqltree.Number && err == nil {
			a.checkOrder(a.columnAt(within.results, position-1))
		} else {
			a.checkOrder(a.evaluate(key, within))
		}
	}
}

// checkOrder records a doubt if the order of some rows may depend on the key. It does not if all rows begin with the same part of the
// key, as with CONCAT('%u', '@', base), or if they are just the key.
func (a *analysis) checkOrder(sorted value) {
	for _, f := range sorted {
		beginsWithKey := f.hasKey() && hasKeyMark(f.text[:1]) && countKeyMarks(f.text) == 1
		if !beginsWithKey || f.doubt != "" || f.text != sorted[0].text {
			a.forbidKey(sorted, orderDoubt)
		}
	}
}

// removeDuplicates examines DISTINCT and UNION, which drop a stored result that equals the key in another row.
func (a *analysis) removeDuplicates(rows relation) {
	for _, column := range rows.columns {
		for _, stored := range column.value {
			for _, key := range column.value {
				if stored.isColumnAlone() && key.hasKey() {
					a.roles[stored.columns[0].name] |= Name
					a.withKey = append(a.withKey, comparison{left: stored, right: key})
				}
			}
		}
	}
}

// subquery describes the columns that a query returns to an enclosing one.
func (a *analysis) subquery(query *sqltree.Query, outer *scope) relation {
	returned := a.query(query, outer)
	for i, column := range returned.columns {
		returned.columns[i].value = column.with(func(f *form) {
			f.isIndirect = f.isIndirect || !f.hasKey()
			if returned.isUnordered {
				return
			}
			for _, stored := range f.columns {
				a.roles[stored.name] |= Subresult
			}
		})
	}
	return returned
}
