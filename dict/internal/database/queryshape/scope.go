package queryshape

import "slices"

// This file finds the SELECTs in a query, and the tables that each of them reads. For example:
//
//	SELECT 1 FROM box b LEFT JOIN zone ON id = b.zone_id WHERE address = '%s' AND EXISTS (SELECT 1 FROM box)
//
// has two scopes. The outer one has the occurrences "b" and "zone", and the inner one another occurrence of box. A table in a construct
// that this file does not know is unanalyzed: it gets an occurrence without a scope, on which every key may depend.

// A scope is one SELECT.
type scope struct {
	outer  *scope // the SELECT in which this one is a subquery, or nil
	tables []*occurrence

	conditions []expression // those after ON and WHERE
	required   []expression // of those, the ones that each row of the result meets; that excludes the ON of an outer join
}

// An occurrence is an item after FROM or JOIN.
type occurrence struct {
	table *CatalogTable // nil for a subquery, or anything else whose rows cannot be read
	alias string
	scope *scope     // nil if the item was not understood
	on    expression // the condition of its LEFT JOIN, or nil

	filters   []string // see filter.go
	use       int      // the index in Plan.Uses
	isReached bool     // the use is in the plan, and has paths
}

// A reference is a column of an occurrence.
type reference struct {
	in   *occurrence
	name string // in lower case
}

func (r reference) column() Column {
	return Column{Table: r.in.table.Quoted, Name: r.in.table.Columns[r.name].Quoted}
}

// readQuery finds the SELECTs in any expression, including those in its groups.
func (p *planner) readQuery(query expression, outer *scope) {
	for _, part := range query.split(";", "union", "intersect", "except") {
		before, statement, isSelect := part.cut("select")
		p.noteWithNames(before)
		p.readGroups(before, outer)
		if isSelect {
			p.readGroups(statement, p.readSelect(statement, outer))
		}
	}
}

func (p *planner) readGroups(e expression, outer *scope) {
	for _, n := range e {
		if len(n.inner) > 0 {
			p.readQuery(n.inner, outer)
		}
	}
}

// noteWithNames records the tables that WITH defines, which hide real tables of the same names. It takes all words outside the
// parentheses, because a needless one only leaves a table unanalyzed.
func (p *planner) noteWithNames(e expression) {
	if !e.startsWith("with") {
		return
	}
	for _, n := range e {
		p.withNames = append(p.withNames, n.text)
	}
}

// readSelect reads what follows the keyword SELECT, apart from subqueries.
func (p *planner) readSelect(statement expression, outer *scope) *scope {
	found := &scope{outer: outer}
	p.selects = append(p.selects, found)

	statement, _, _ = statement.cut("group", "having", "order", "limit", "fetch", "for", "into")
	statement, where, hasWhere := statement.cut("where")
	if _, tables, hasTables := statement.cut("from"); hasTables {
		p.readTables(found, tables)
	}
	if hasWhere {
		found.conditions = append(found.conditions, where)
		found.required = append(found.required, where)
	}
	return found
}

// readTables reads what follows FROM.
func (p *planner) readTables(within *scope, tables expression) {
	// With these joins, a row can be in the result although it fails an earlier ON.
	keepsAllRows := tables.has("right", "full")

	for _, item := range splitTables(tables) {
		added := p.addOccurrence(within, item.table)
		on := item.on
		if item.using != nil && len(within.tables) == 2 {
			on = usingCondition(within.tables[0].alias, added.alias, item.using)
		}
		if on == nil {
			continue
		}
		within.conditions = append(within.conditions, on)
		if keepsAllRows {
			continue
		}
		if item.isLeftJoin {
			added.on = on
		} else {
			within.required = append(within.required, on)
		}
	}
}

// A tableItem is one of the tables after FROM, with the way in which it is joined to those before it.
type tableItem struct {
	table      expression // with its alias
	isLeftJoin bool
	on, using  expression // nil without that keyword
}

func splitTables(tables expression) []tableItem {
	parts := tables.split(",", "join", "straight_join")
	items := make([]tableItem, len(parts))
	for i, part := range parts {
		// Words such as LEFT OUTER stand before JOIN, so they are at the end of the previous table's part.
		for i+1 < len(parts) && part.endsWith("left", "right", "full", "inner", "outer", "cross", "natural") {
			items[i+1].isLeftJoin = items[i+1].isLeftJoin || part.endsWith("left")
			part = part[:len(part)-1]
		}
		part, items[i].on, _ = part.cut("on")
		items[i].table, items[i].using, _ = part.cut("using")
	}
	return items
}

// usingCondition returns the condition that USING stands for, given the aliases of the two tables. Only its first column is considered.
func usingCondition(left, right string, columns expression) expression {
	names, _ := columns.unwrap().qualifiedName()
	if len(names) != 1 {
		return nil
	}
	newWord := func(text string) node { return node{token: token{kind: word, text: text}} }
	newSymbol := func(text string) node { return node{token: token{kind: symbol, text: text}} }
	return expression{
		newWord(left), newSymbol("."), newWord(names[0]),
		newSymbol("="),
		newWord(right), newSymbol("."), newWord(names[0]),
	}
}

// addOccurrence adds an item of the form TABLE [[AS] ALIAS] to a scope. Any other item gets an occurrence without a table.
func (p *planner) addOccurrence(within *scope, item expression) *occurrence {
	added := &occurrence{scope: within}
	within.tables = append(within.tables, added)
	p.occurrences = append(p.occurrences, added)

	name, rest := item.qualifiedName()
	if len(name) > 0 {
		added.alias = name[len(name)-1]
		p.tableNames = append(p.tableNames, added.alias)
		p.tableItems = append(p.tableItems, item[:len(item)-len(rest)])
	} else if len(item) > 0 {
		rest = item[1:]
	}
	if rest.startsWith("as") {
		rest = rest[1:]
	}
	if len(rest) > 0 {
		added.alias = rest[0].text
	}

	if len(name) > 0 && len(rest) <= 1 {
		added.table = p.onlyTable(name[len(name)-1])
	}
	isSubquery := len(item) > 0 && item[0].inner.unwrap().has("select")
	if added.table == nil && !isSubquery {
		p.addUnanalyzedIn(item)
	}
	return added
}

// onlyTable returns the table that a name must refer to, or nil.
func (p *planner) onlyTable(name string) *CatalogTable {
	var found *CatalogTable
	for i := range p.catalog {
		if p.catalog[i].Word != name {
			continue
		}
		if found != nil {
			return nil // It is in several schemas.
		}
		found = &p.catalog[i]
	}
	if slices.Contains(p.withNames, name) {
		return nil
	}
	return found
}

// addUnanalyzedIn calls addUnanalyzed for each word of an item that was not understood.
func (p *planner) addUnanalyzedIn(item expression) {
	for _, n := range item {
		p.addUnanalyzed(n.text)
		p.addUnanalyzedIn(n.inner)
	}
}

// addUnanalyzed records that every key may depend on the tables with a name.
func (p *planner) addUnanalyzed(name string) {
	for i := range p.catalog {
		if p.catalog[i].Word == name {
			p.occurrences = append(p.occurrences, &occurrence{table: &p.catalog[i]})
		}
	}
}

// resolve returns the column that a qualified name refers to. ok is false unless that is certain, and the column may be read.
func (s *scope) resolve(name []string) (found reference, ok bool) {
	if s == nil {
		return reference{}, false
	}
	column := name[len(name)-1]
	var matches []*occurrence
	mayBeHidden := false
	for _, o := range s.tables {
		if len(name) > 1 && o.alias != name[len(name)-2] {
			continue
		}
		if o.table == nil {
			mayBeHidden = true
		} else if _, exists := o.table.Columns[column]; exists {
			matches = append(matches, o)
		}
	}
	if len(matches) == 0 && !mayBeHidden {
		return s.outer.resolve(name)
	}
	if len(matches) != 1 {
		return reference{}, false
	}
	return reference{in: matches[0], name: column}, true
}

// wholeColumn returns the column of an operand that is nothing else.
func (s *scope) wholeColumn(o operand) (found reference, ok bool) {
	if !o.isColumn() {
		return reference{}, false
	}
	return s.readable(o.columns[0])
}

// readable is resolve for a column whose values are read, which those of a password are not.
func (s *scope) readable(name []string) (found reference, ok bool) {
	found, ok = s.resolve(name)
	return found, ok && !IsSecret(found.name)
}
