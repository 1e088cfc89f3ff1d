package queryshape

// This file reads the FROM clause of a SELECT into its scope (scope.go): the tables, subqueries and functions whose columns the other
// clauses may name. It also records how the stored tables are joined, from which paths.go learns which of their rows a key can select.

import (
	"slices"

	"postraft/dict/internal/database/queryshape/sqltree"
)

// fromClause adds the items after FROM to a scope. The caller evaluates the conditions, once all names are known.
func (a *analysis) fromClause(items []*sqltree.Source, within *scope) {
	// With RIGHT or FULL JOIN, a row can be in the result although it fails an earlier ON.
	keepsAllRows := slices.ContainsFunc(items, func(item *sqltree.Source) bool { return item.Join == sqltree.RightOrFullJoin })

	for _, item := range items {
		firstTable := len(within.tables)
		a.addSource(item, within)
		on := a.joinCondition(item, within)
		if on != nil {
			within.conditions = append(within.conditions, on)
		}
		if on != nil && !keepsAllRows && item.Join == sqltree.InnerJoin {
			within.required = append(within.required, on)
		}
		for _, table := range within.tables[firstTable:] {
			table.isNullable = keepsAllRows || item.Join == sqltree.LeftJoin
			if item.Join == sqltree.LeftJoin && !keepsAllRows {
				table.leftJoinOn = on
			}
		}
	}
}

func (a *analysis) addSource(item *sqltree.Source, within *scope) {
	var described relation
	switch {
	case item.Group != nil:
		a.addGroup(item.Group, within)
		return
	case item.Call != nil:
		doubt := functionDoubt(item.Call.Name)
		a.forbidKey(a.evaluate(item.Call, within), doubt)
		described = relation{doubt: doubt, isUnordered: true}
	case item.Query != nil && item.IsLateral:
		described = a.subquery(item.Query, within)
	case item.Query != nil:
		described = a.subquery(item.Query, within.outer)
	default:
		described = a.addTable(item.Table, within)
	}
	within.sources = append(within.sources, source{alias: item.Alias, relation: a.renamed(described, item.Columns)})
}

// addGroup adds joins in parentheses. An outer join around them may keep rows that fail their conditions, so none of those is required.
func (a *analysis) addGroup(items []*sqltree.Source, within *scope) {
	required := slices.Clone(within.required)
	firstTable := len(within.tables)
	a.fromClause(items, within)
	within.required = required
	for _, table := range within.tables[firstTable:] {
		table.scope = nil
	}
}

// addTable describes the table with a name. If several schemas have one, the result covers them all.
func (a *analysis) addTable(name []sqltree.Token, within *scope) relation {
	word := name[len(name)-1].Text
	if defined, isDefined := within.commonTable(word); isDefined && len(name) == 1 {
		return defined
	}

	var tables []*tableUse
	described := relation{isUnordered: true}
	for i := range a.catalog {
		if a.catalog[i].Word == word {
			table := &tableUse{CatalogTable: &a.catalog[i]}
			tables = append(tables, table)
			described.columns = append(described.columns, table.relation().columns...)
		}
	}
	if len(tables) == 0 && word != "dual" {
		a.doubt(hiddenDoubt)
	}
	if len(tables) == 1 {
		tables[0].scope = within
	}
	within.tables = append(within.tables, tables...)
	return described
}

// joinCondition returns a condition that the item which was added last must meet, or nil if none is known.
func (a *analysis) joinCondition(item *sqltree.Source, within *scope) *sqltree.Expr {
	if !item.IsNatural && item.Using == nil {
		return item.On
	}

	// These joins compare the columns of the same name, which a subquery could have filled with the key.
	for _, joined := range within.sources {
		a.forbidKey(joined.anyColumn(), "its query passes the key on under another name")
	}
	a.usesAllColumns = a.usesAllColumns || item.IsNatural
	if item.IsNatural || len(within.sources) != 2 {
		return nil
	}
	left := &sqltree.Expr{Kind: sqltree.Column, Name: item.Using[0], Qualifier: within.sources[0].alias}
	right := &sqltree.Expr{Kind: sqltree.Column, Name: item.Using[0], Qualifier: within.sources[1].alias}
	return &sqltree.Expr{Kind: sqltree.Operator, Name: "=", Args: []*sqltree.Expr{left, right}}
}
