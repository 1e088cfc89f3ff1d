package queryshape

// The agent must read no table that Postfix's query does not name, because the other tables of a database may hold private data. In
//
//	SELECT email FROM accounts WHERE user = '%u'
//
// only accounts is a table, even if the database has a table user too. tablescan.go finds the names in a query, and this file compares them
// with the tables that the server has:
//
//	name in the query   table on the server                           match
//	alias               mail.alias, in the default schema             yes
//	alias               old.alias, which is outside the search path   no
//	old.alias           old.alias                                     yes

import (
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// A tableName is the name of a table as a query writes it, such as alias or mail.alias.
type tableName struct {
	schema string // in the query's spelling; empty if the name has none
	table  string // in lower case
}

// newTableName returns the name that consists of some parts between dots. There must be at least one.
func newTableName(parts []sqltree.Token) tableName {
	last := len(parts) - 1
	name := tableName{table: strings.ToLower(parts[last].Text)}
	if last > 0 {
		name.schema = parts[last-1].Spelling // Unlike Text, Spelling keeps the case of an unquoted word.
	}
	return name
}

// canReferTo reports whether the name can refer to a table of the server. It ignores case, because the servers differ in when they do.
func (n tableName) canReferTo(table CatalogTable) bool {
	lowerCaseName := table.Word
	if n.table != lowerCaseName {
		return false
	}
	if n.schema == "" {
		isInSearchPath := !table.NeedsSchema
		return isInSearchPath
	}
	return strings.EqualFold(n.schema, table.Schema)
}

// NamesTable reports whether the query of a shape names a table of the server. A Shape is what is known about a query from its text alone.
func (s Shape) NamesTable(table CatalogTable) bool {
	return slices.ContainsFunc(s.tableNames, func(name tableName) bool { return name.canReferTo(table) })
}

// ScanTables returns a shape that knows nothing but the tables of a query. It also works for a query that the parser refuses.
func ScanTables(query string, dialect Dialect) Shape {
	markedQuery := markKey(query) // This replaces placeholders such as %u, which are no valid SQL.
	var shape Shape
	shape.noteTables(scanTableNames(markedQuery, dialect))
	return shape
}
