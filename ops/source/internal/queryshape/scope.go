package queryshape

// This file resolves the names in an SQL query, by the rules of the server. Each SELECT has a scope with the items of its FROM clause. A
// name that none of them has is looked up in the enclosing SELECT. For example:
//
//	SELECT 1 FROM box b WHERE address = '%s' AND EXISTS (SELECT 1 FROM zone WHERE id = b.zone_id)
//
// has an outer scope with "b", and an inner one with "zone".

import (
	"maps"
	"slices"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// A scope has the names that one SELECT or one WITH defines.
type scope struct {
	outer        *scope              // nil for a statement
	commonTables map[string]relation // those of WITH
	sources      []source
	results      relation // HAVING and the clauses after it may refer to these by name

	// These are set for a SELECT.
	start      int // where it begins in the text
	tables     []*tableUse
	conditions []*sqltree.Expr // those after ON and WHERE
	required   []*sqltree.Expr // of those, the ones that each row of the result meets; that excludes the ON of an outer join
}

// A source is an item of a FROM clause.
type source struct {
	alias string
	relation
}

// A relation describes the columns of a table, or those that a query returns.
type relation struct {
	columns []namedValue

	// isUnordered says that the columns are not in the order of the server, because they come from a table or from "*".
	isUnordered bool

	// doubt is set if there may be further columns, as with a function after FROM. It is the doubt of their values.
	doubt string
}

type namedValue struct {
	name string
	value
}

// A tableUse is a stored table at one place in the query.
type tableUse struct {
	*CatalogTable

	// scope is nil if the conditions of the query do not show which rows matter.
	scope *scope

	isNullable bool          // an outer join may supply NULLs in place of a row
	leftJoinOn *sqltree.Expr // the condition of its LEFT JOIN, or nil

	// The planner sets these.
	filters []string // see filter.go
	paths   pathSet  // see paths.go
	index   int      // in Plan.Uses
}

func (t *tableUse) relation() relation {
	described := relation{isUnordered: true}
	for _, name := range slices.Sorted(maps.Keys(t.Columns)) {
		described.columns = append(described.columns, namedValue{name: name, value: storedValue(reference{table: t, name: name})})
	}
	return described
}

func (r relation) named(name string) []value {
	var values []value
	for _, column := range r.columns {
		if column.name == name {
			values = append(values, column.value)
		}
	}
	return values
}

// anyColumn describes a value that may come from any of the columns.
func (r relation) anyColumn() value {
	var all value
	for _, column := range r.columns {
		all = anyOf(all, column.value)
	}
	if r.doubt != "" {
		all = anyOf(all, unknownText(r.doubt))
	}
	return all
}

// commonTable returns the table that an enclosing WITH has defined under a name.
func (s *scope) commonTable(name string) (table relation, isDefined bool) {
	for ; s != nil; s = s.outer {
		if table, isDefined := s.commonTables[name]; isDefined {
			return table, true
		}
	}
	return relation{}, false
}

// resolve describes a column. If its name is ambiguous, as one in USING is, the value covers each possibility.
func (s *scope) resolve(column *sqltree.Expr) value {
	if s == nil {
		return unknownText("its query compares keys with " + column.Name + ", which the server does not list as a column")
	}
	var matches []value
	if column.Qualifier == "" {
		matches = s.results.named(column.Name)
	}
	var doubt string
	for _, candidate := range s.sourcesFor(column.Qualifier) {
		matches = append(matches, candidate.named(column.Name)...)
		if candidate.doubt != "" {
			doubt = candidate.doubt
		}
	}

	switch {
	case len(matches) == 1:
		return matches[0]
	case len(matches) > 1:
		return anyOf(matches...).indirect()
	case doubt != "":
		return anyOf(unknownText(doubt), s.outer.resolve(column)).indirect()
	default:
		return s.outer.resolve(column)
	}
}

// sourcesFor returns the sources with an alias, or all of them if that is empty.
func (s *scope) sourcesFor(alias string) []source {
	return slices.DeleteFunc(slices.Clone(s.sources), func(candidate source) bool { return alias != "" && candidate.alias != alias })
}
