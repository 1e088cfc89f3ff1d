package queryshape

import (
	"maps"
	"slices"
)

// This file derives the Plan of an SQL query. It first finds each SELECT with its tables (scope.go). Then it looks for the paths to each
// table in the conditions that the table's rows must meet (paths.go), and for the conditions that the server can evaluate for a row alone
// (filter.go).

// A CatalogTable is a table or view that a query may read.
type CatalogTable struct {
	Word    string                   // the name in lower case
	Quoted  string                   // the name with its schema, as a statement has it
	Columns map[string]CatalogColumn // by the name in lower case
}

// A CatalogColumn is a column that the account may read.
type CatalogColumn struct {
	Quoted   string
	IsNumber bool // or of another type that cannot hold a name, such as a date
}

// A planner holds the state of PlanSQL.
type planner struct {
	shape   Shape
	catalog []CatalogTable

	selects     []*scope
	occurrences []*occurrence
	tableNames  []string     // of the occurrences, whether or not they are in the catalog
	tableItems  []expression // the same names as they are written, with their schemas
	withNames   []string     // the tables that WITH defines

	filtered []expression // the conditions that have become filters
	plan     Plan
}

// PlanSQL returns the plan for a shape from OfSQL. catalog has the tables that are named in s.Tables.
func (s Shape) PlanSQL(catalog []CatalogTable) Plan {
	p := &planner{shape: s, catalog: catalog}
	p.readQuery(s.tree, nil)
	p.addMissedTables()
	for _, found := range p.selects {
		for _, condition := range found.conditions {
			p.noteConditions(found, condition)
		}
	}

	// The filters are now known, which decide the columns of each use, and whether the clock matters.
	p.addUses()
	p.plan.IsVolatile = s.tree.count(p.isVolatile) > 0
	p.plan.Gate = p.findGate()
	if slices.ContainsFunc(p.tableNames, p.isHidden) {
		p.plan.Doubt = "the server does not show the columns of its query"
	}
	return p.plan
}

// addMissedTables adds the tables that the query names in a place that readQuery does not know.
func (p *planner) addMissedTables() {
	for i, table := range p.catalog {
		isFound := func(o *occurrence) bool { return o.table == &p.catalog[i] }
		if !slices.ContainsFunc(p.occurrences, isFound) {
			p.addUnanalyzed(table.Word)
		}
	}
}

// isHidden reports whether a name after FROM or JOIN is a table that the catalog lacks.
func (p *planner) isHidden(name string) bool {
	isListed := slices.ContainsFunc(p.catalog, func(table CatalogTable) bool { return table.Word == name })
	isKeyword := name == "dual" || name == "lateral"
	return !isListed && !isKeyword && !slices.Contains(p.withNames, name)
}

// tablesIn returns the names that follow FROM and JOIN in a query.
func tablesIn(query expression) []string {
	var p planner
	p.readQuery(query, nil)
	return p.tableNames
}

// noteConditions records the filters and joins among the operands of AND and OR.
func (p *planner) noteConditions(within *scope, condition expression) {
	condition = condition.unwrap()
	if parts := p.logicalParts(condition); len(parts) > 1 {
		for _, part := range parts {
			p.noteConditions(within, part)
		}
		return
	}
	p.noteFilter(within, condition)
	for _, compared := range parseEquality(condition) {
		left, isLeft := within.wholeColumn(compared.left)
		right, isRight := within.wholeColumn(compared.right)
		if isLeft && isRight {
			p.plan.Joins = append(p.plan.Joins, [2]Column{left.column(), right.column()})
		}
	}
}

// logicalParts splits a condition at OR, or else at AND.
func (p *planner) logicalParts(condition expression) []expression {
	switch {
	case p.isOpaque(condition):
		return []expression{condition}
	case condition.has("or"):
		return condition.split("or")
	default:
		return condition.conjuncts()
	}
}

// isOpaque reports whether a condition cannot be split at AND and OR. It may be a subquery, or have an operator that binds less tightly.
func (p *planner) isOpaque(condition expression) bool {
	return condition.has("select", "xor", ":=") || p.shape.dialect == MySQL && condition.has("||", "&&")
}

// addUses adds the occurrences to the plan. A join is a path only once its other table has one, so this takes several passes.
func (p *planner) addUses() {
	remaining := slices.DeleteFunc(slices.Clone(p.occurrences), func(o *occurrence) bool { return o.table == nil })
	for {
		next := slices.IndexFunc(remaining, func(o *occurrence) bool { return p.pathsTo(o).isKnown() })
		if next < 0 {
			break
		}
		reached := remaining[next]
		remaining = slices.Delete(remaining, next, next+1)
		p.addUse(reached, p.pathsTo(reached).paths)
		reached.isReached = true
	}
	for _, unreached := range remaining {
		p.addUse(unreached, nil)
	}
}

func (p *planner) addUse(o *occurrence, paths []Path) {
	use := Use{Table: o.table.Quoted, Columns: map[string]Role{}, Paths: paths}
	for _, name := range slices.Sorted(maps.Keys(o.table.Columns)) {
		if role := p.roleOf(name, o.table.Columns[name]); role != 0 {
			use.Columns[o.table.Columns[name].Quoted] = role
		}
	}
	for _, path := range paths {
		use.Columns[path.Column] |= Watched
		if path.IsJoin() {
			p.plan.Uses[path.Parent].Columns[path.ParentColumn] |= Watched
		}
	}
	for _, filter := range o.filters {
		use.Columns[filter] = Watched
	}
	o.use = len(p.plan.Uses)
	p.plan.Uses = append(p.plan.Uses, use)
}

// roleOf returns the role of a column, or 0 if it need not or must not be read.
func (p *planner) roleOf(name string, column CatalogColumn) Role {
	var role Role
	isUsedOutsideFilters := p.shape.tree.count(func(t token) bool { return t.kind == word && t.text == name && !p.isFiltered(t) }) > 0
	if isUsedOutsideFilters {
		role = p.shape.Columns[name]
	}
	if p.shape.usesAllColumns && !IsSecret(name) {
		role |= Watched
	}
	if column.IsNumber && role&Key == 0 {
		role &^= Name // A subquery that returns IDs would otherwise make each of them a word.
	}
	if p.shape.HasSecretValues && role == Watched {
		return 0 // The column may be the secret, whatever its name.
	}
	return role
}

// findGate returns Plan.Gate. There is one only if the query is a single SELECT that uses the key for nothing but its conditions.
func (p *planner) findGate() *Column {
	if len(p.selects) != 1 {
		return nil
	}
	only := p.selects[0]
	keysInConditions := 0
	for _, condition := range only.conditions {
		keysInConditions += condition.count(token.hasKey)
	}
	if keysInConditions != p.shape.tree.count(token.hasKey) {
		return nil
	}
	for _, condition := range only.required {
		if gate := p.gateIn(only, condition); gate != nil {
			return gate
		}
	}
	return nil
}

// gateIn returns the column of a comparison such as name = '%d', which must hold for a condition to be true. It returns nil if there is
// none.
func (p *planner) gateIn(within *scope, condition expression) *Column {
	condition = condition.unwrap()
	if p.isOpaque(condition) || condition.has("or") {
		return nil
	}
	if parts := condition.conjuncts(); len(parts) > 1 {
		for _, part := range parts {
			if gate := p.gateIn(within, part); gate != nil {
				return gate
			}
		}
		return nil
	}

	compared := parseEquality(condition)
	if len(compared) != 1 {
		return nil
	}
	stored, key := compared[0].left, compared[0].right
	if stored.hasKey() {
		stored, key = key, stored
	}
	gate, isColumn := within.wholeColumn(stored)
	if !isColumn || !key.isDomainOfKey() {
		return nil
	}
	return new(gate.column())
}
