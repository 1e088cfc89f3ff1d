package queryshape

import (
	"slices"
	"strings"

	"postraft/dict/internal/database/queryshape/sqltree"
)

// A Dialect is the SQL of one kind of server.
type Dialect int

// The dialects.
const (
	MySQL Dialect = iota // also MariaDB
	PostgreSQL
)

// syntax returns the rules by which a server reads a query. sqlMode is the value of MySQL's variable of that name, and may be empty.
func (d Dialect) syntax(sqlMode string) sqltree.Syntax {
	if d == PostgreSQL {
		return sqltree.Syntax{}
	}
	modes := strings.Split(sqlMode, ",")
	return sqltree.Syntax{
		IsMySQL:                true,
		HasDoubleQuotedStrings: !slices.Contains(modes, "ANSI_QUOTES"),
		HasPipesAsOr:           !slices.Contains(modes, "PIPES_AS_CONCAT"),
	}
}

// parse returns the tree of a query with Postfix's placeholders, as a server with the default settings reads it.
func (d Dialect) parse(query string) (*sqltree.Tree, error) {
	return sqltree.Parse(markKey(query), d.syntax(""))
}
