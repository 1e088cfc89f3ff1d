package queryshape

// This file reads the FROM clause of a SELECT into its scope: the tables, subqueries and functions whose columns the other clauses may
// name.
//
// It also records how the stored tables are joined. A fallback copy learns from that which answers a changed row can affect (paths.go). A
// condition is required if each row of the result meets it:
//
//	FROM box JOIN zone ON zone.id = box.zone_id        the ON is required
//	FROM box LEFT JOIN zone ON zone.id = box.zone_id   it only limits the rows of zone, which is nullable: NULLs may replace its row
//
// Invariant: recording less about a join is safe. If no condition is known to limit the rows of a table, each of them counts for every key.

import (
	"slices"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// walkFrom adds the items after FROM to a scope. The caller evaluates the conditions, once all names are known.
func (a *analysis) walkFrom(items []*sqltree.Source, within *scope) {
	// With RIGHT or FULL JOIN, a row can be in the result although it fails an earlier ON.
	hasRightOrFullJoin := slices.ContainsFunc(items, func(item *sqltree.Source) bool { return item.Join == sqltree.RightOrFullJoin })

	for _, item := range items {
		firstTable := len(within.tables)
		a.addSource(item, within)
		on := a.examineJoin(item, within)
		if on != nil {
			within.conditions = append(within.conditions, on)
		}
		if on != nil && !hasRightOrFullJoin && item.Join == sqltree.InnerJoin {
			within.required = append(within.required, on)
		}
		for _, table := range within.tables[firstTable:] {
			table.isNullable = hasRightOrFullJoin || item.Join == sqltree.LeftJoin
			if item.Join == sqltree.LeftJoin && !hasRightOrFullJoin {
				table.leftJoinOn = on
			}
		}
	}
}

func (a *analysis) addSource(item *sqltree.Source, within *scope) {
	var described relation
	switch {
	case item.Group != nil: // FROM (box JOIN zone ON ...)
		a.addGroup(item.Group, within)
		return
	case item.Call != nil: // FROM unnest(members)
		doubt := functionDoubt(item.Call.Name)
		a.forbidKey(a.evaluate(item.Call, within), doubt)
		described = relation{doubt: doubt, isUnordered: true}
	case item.Query != nil && item.IsLateral: // FROM box, LATERAL (SELECT ...), which may name the columns of box
		described = a.walkSubquery(item.Query, within)
	case item.Query != nil: // FROM box, (SELECT ...), which may not
		described = a.walkSubquery(item.Query, within.outer)
	default: // FROM box
		described = a.addTable(item.Table, within)
	}
	within.sources = append(within.sources, source{alias: item.Alias, relation: a.renameColumns(described, item.Columns)})
}

// addGroup adds joins in parentheses. An outer join around them may keep rows that fail their conditions, so none of those is required.
func (a *analysis) addGroup(items []*sqltree.Source, within *scope) {
	required := slices.Clone(within.required)
	firstTable := len(within.tables)
	a.walkFrom(items, within)
	within.required = required
	for _, table := range within.tables[firstTable:] {
		table.scope = nil // Without a scope, no condition limits the rows of a table, so each counts for every key.
	}
}

// addTable describes the table with a name. If several differ only in case, the result covers them all.
func (a *analysis) addTable(name []sqltree.Token, within *scope) relation {
	word := name[len(name)-1].Text
	if defined, isDefined := within.commonTable(word); isDefined && len(name) == 1 {
		return defined
	}

	var tables []*tableUse
	described := relation{isUnordered: true}
	for i := range a.catalog {
		if newTableName(name).canReferTo(a.catalog[i]) {
			table := &tableUse{CatalogTable: &a.catalog[i]}
			tables = append(tables, table)
			described.columns = append(described.columns, table.relation().columns...)
		}
	}
	if len(tables) == 0 && word != "dual" { // DUAL is MySQL's name for no table.
		a.doubt(hiddenDoubt)
	}

	// The conditions of the scope limit the rows of a table only if it is certain that they refer to that table.
	if len(tables) == 1 {
		tables[0].scope = within
	}
	within.tables = append(within.tables, tables...)
	return described
}

// examineJoin returns a condition that the item which was added last must meet, or nil if none is known. For NATURAL and USING, it also
// records a doubt if the key may be among the joined columns.
func (a *analysis) examineJoin(item *sqltree.Source, within *scope) *sqltree.Expr {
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

	// USING (a, b) requires both columns to be equal, so each joined row meets the first equality. Omitting the others is safe.
	left := &sqltree.Expr{Kind: sqltree.Column, Name: item.Using[0], Qualifier: within.sources[0].alias}
	right := &sqltree.Expr{Kind: sqltree.Column, Name: item.Using[0], Qualifier: within.sources[1].alias}
	return &sqltree.Expr{Kind: sqltree.Operator, Name: "=", Args: []*sqltree.Expr{left, right}}
}
