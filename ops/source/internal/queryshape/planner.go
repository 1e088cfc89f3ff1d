package queryshape

// A fallback copy watches the cells on which the answers depend, and looks keys up again when those change. This file makes the Plan of an
// SQL query, which lists those cells. For
//
//	SELECT goto FROM alias WHERE address = '%s' AND active = 1
//
// it takes these steps:
//
//  1. The analysis finds the uses, which are the occurrences of tables, and gives the role Name to "address", because that column is
//     compared with the lookup key (analysis.go).
//  2. A condition on a single row, here "active = 1", becomes a filter. The copy reads its outcome instead of its columns (filter.go).
//  3. Each use gets its paths: the columns through which a key selects rows, here "address" (paths.go). Each column whose changes
//     matter gets the role Watched, here "address" and "goto".
//
// A stored copy has a hash of each row that it has read. If the columns, filters or paths of a query change, all its keys are asked again.

import (
	"maps"
	"slices"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// A planner holds the state of PlanSQL.
type planner struct {
	*analysis
	hasSecretValues bool

	filters []*sqltree.Expr // the conditions that have become filters
	watched map[string]bool // the names of the columns whose values matter
	linked  map[string]bool // the names of the columns that may join two tables
	plan    Plan
}

// PlanSQL returns the plan for a shape from OfSQL. catalog has the tables that are named in s.Tables.
func (s Shape) PlanSQL(catalog []CatalogTable) Plan {
	if s.sql.err != nil {
		return s.planUnparsed(catalog)
	}
	p := &planner{analysis: analyze(s.sql, catalog), hasSecretValues: s.HasSecretValues, linked: map[string]bool{}}

	// The order matters: each of these steps reads what the ones before it have set.
	p.noteFiltersAndJoins()             // This sets filters and linked.
	p.watched = p.namesOutsideFilters() // This reads filters.
	p.addUses()                         // This reads linked and watched, and sets the paths that findWholeAddresses needs.

	p.plan.Matching = p.Matching
	p.plan.Patterns = p.patterns
	p.plan.Gate = p.findGate()
	p.plan.WholeAddresses = p.findWholeAddresses()
	p.plan.IsVolatile = p.plan.IsVolatile || slices.ContainsFunc(p.tree.Exprs, p.isVolatile)
	return p.plan
}

// noteFiltersAndJoins examines each operand of AND and OR in the conditions after WHERE and ON.
func (p *planner) noteFiltersAndJoins() {
	for _, within := range p.selects {
		for _, condition := range within.conditions {
			for _, part := range condition.Split("and", "or") {
				p.noteFilter(part)
				p.noteJoins(part)
			}
		}
	}
}

// planUnparsed returns the plan for a query that the parser has refused. Any word of it may be a column that meets the key.
func (s Shape) planUnparsed(catalog []CatalogTable) Plan {
	plan := Plan{Matching: newMatching(s.marked), IsVolatile: true}
	if s.HasBareKey {
		plan.doubt("its query has the key outside a string")
	}
	plan.doubt("its query is not understood, because " + s.sql.err.Error())
	for _, table := range catalog {
		use := Use{Table: table.Quoted, Columns: map[string]Role{}}
		for _, word := range s.sql.words() {
			if column, exists := table.Columns[word]; exists && !s.HasSecretValues {
				use.Columns[column.Quoted] = Watched | Name
			}
		}
		plan.Uses = append(plan.Uses, use)
	}
	return plan
}

// noteJoins records the columns that a condition compares with each other.
func (p *planner) noteJoins(condition *sqltree.Expr) {
	for _, compared := range p.comparisons[condition] {
		left, isLeft := compared.left.wholeColumn()
		right, isRight := compared.right.wholeColumn()
		if isLeft && isRight {
			p.plan.Joins = append(p.plan.Joins, [2]Column{left.column(), right.column()})
		}
		if len(compared.left.columns) > 0 && len(compared.right.columns) > 0 {
			for _, column := range slices.Concat(compared.left.columns, compared.right.columns) {
				p.linked[column.name] = true
			}
		}
	}
}

// namesOutsideFilters returns the names that may be columns whose values matter. To be safe, it does not depend on resolving them: it has
// each name that an expression mentions, even as a qualifier or an alias, unless the query has it in filters alone.
func (p *planner) namesOutsideFilters() map[string]bool {
	// The tree tells names from keywords, but only the tokens have the position of every occurrence.
	mentioned := p.mentionedNames()
	names := map[string]bool{}
	for _, token := range p.tree.Tokens {
		if token.Kind == sqltree.WordToken && mentioned[token.Text] && !p.isInFilter(token.Span) {
			names[token.Text] = true
		}
	}
	return names
}

// mentionedNames returns the columns, qualifiers and aliases of results in the query, and the names after USING.
func (p *planner) mentionedNames() map[string]bool {
	mentioned := map[string]bool{}
	for _, e := range p.tree.Exprs {
		mentioned[e.Qualifier] = true
		if e.Kind == sqltree.Column {
			mentioned[e.Name] = true
		}
	}
	for _, clauses := range p.tree.Selects {
		for _, result := range clauses.Results {
			mentioned[result.Alias] = true
		}
	}
	for _, source := range p.tree.Sources {
		for _, name := range source.Using {
			mentioned[name] = true
		}
	}
	return mentioned
}

// addUses adds the tables to the plan. A join is a path only once its other table has one, so this takes several passes.
func (p *planner) addUses() {
	var remaining []*tableUse
	for _, within := range p.selects {
		remaining = append(remaining, within.tables...)
	}
	for {
		next := slices.IndexFunc(remaining, func(table *tableUse) bool { return p.pathsTo(table).isKnown() })
		if next < 0 {
			break
		}
		table := remaining[next]
		remaining = slices.Delete(remaining, next, next+1)
		table.paths = p.pathsTo(table)
		p.addUse(table)
	}
	for _, table := range remaining {
		p.addUse(table)
	}
}

// addUse appends a table to Plan.Uses. The tables that its paths are joined to must be there already.
func (p *planner) addUse(table *tableUse) {
	use := Use{Table: table.Quoted, Columns: map[string]Role{}, Paths: table.paths.paths}
	for _, name := range slices.Sorted(maps.Keys(table.Columns)) {
		column := table.Columns[name]
		role := p.roleOf(name, column)
		if role == 0 {
			continue
		}
		if p.mayBeSecret(name) {
			p.plan.IsVolatile = true // The column must not be read, so a change of it goes unnoticed.
			continue
		}
		use.Columns[column.Quoted] = role
		p.plan.ColumnTypes = append(p.plan.ColumnTypes, column.Type+" "+column.Collation)
	}
	for _, path := range use.Paths {
		use.Columns[path.Column] |= Watched
		if path.IsJoin() {
			p.plan.Uses[path.Parent].Columns[path.ParentColumn] |= Watched
		}
	}
	for _, filter := range table.filters {
		use.Columns[filter] = Watched
	}
	table.index = len(p.plan.Uses)
	p.plan.Uses = append(p.plan.Uses, use)
}

// roleOf returns the role of a column, or 0 if its values do not matter.
func (p *planner) roleOf(name string, column CatalogColumn) Role {
	role := p.roles[name]
	if !p.watched[name] && role&Name == 0 {
		if !p.usesAllColumns {
			return 0
		}
		role |= Unnamed
	}
	if !column.isText() {
		role &^= Subresult // A subquery that returns an ID supplies no addresses or domains.
	}
	return role | Watched
}

// mayBeSecret reports whether a column must not be read. In a query that returns passwords, any column may be the secret, whatever its
// name, unless it serves to select rows.
func (p *planner) mayBeSecret(name string) bool {
	if IsSecret(name) {
		return true
	}
	selectsRows := p.roles[name] != 0 || p.linked[name]
	return p.hasSecretValues && !selectsRows
}

// isVolatile reports whether an expression can change an answer although no cell and no filter changes, as NOW() can.
func (p *planner) isVolatile(e *sqltree.Expr) bool {
	return e.Kind == sqltree.Call && !slices.Contains(stableFunctions(), e.Name) && !p.isInFilter(e.Span)
}

// findGate returns Plan.Gate: the column of a comparison such as name = '%d', which each row of the result must meet. There is one only if
// the query is a single SELECT that uses the key for nothing but its conditions.
func (p *planner) findGate() *Column {
	if len(p.selects) != 1 {
		return nil
	}
	keysInConditions := 0
	for _, condition := range p.selects[0].conditions {
		keysInConditions += countKeyMarks(condition.In(p.tree.Text))
	}
	if keysInConditions != countKeyMarks(p.tree.Text) {
		return nil
	}

	for _, condition := range p.selects[0].required {
		for _, part := range condition.Split("and") {
			if compared := p.comparisons[part]; len(compared) == 1 && compared[0].isGate() {
				return new(compared[0].left.columns[0].column())
			}
		}
	}
	return nil
}

// isGate reports whether a comparison is that of a whole column with the whole domain of the key.
func (c comparison) isGate() bool {
	_, isColumn := c.left.wholeColumn()
	return isColumn && c.left.isPredictable() && c.right.text == domainMark && !c.right.isSplit() && c.right.isPredictable()
}
