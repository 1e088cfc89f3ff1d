package queryshape

// This file has all in which the analysis of a query differs between SQL servers. Each driver names its dialect. There is no default, so a
// new kind of server must answer every question of the interface.

import (
	"regexp"
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// A Dialect is the SQL of one kind of server.
type Dialect interface {
	// syntax returns the rules by which the server reads a query. sqlMode is the value of the server's variable sql_mode, or empty for
	// the default settings.
	syntax(sqlMode string) sqltree.Syntax

	// dependsOnSQLMode reports whether that variable may change the meaning of a query.
	dependsOnSQLMode(query string) bool

	// castKeepsText reports whether a CAST to a type, without a length, leaves every text as it is.
	castKeepsText(typeName string) bool

	// knowsCollation reports whether a fallback copy can predict which texts are equal by the name after the keyword COLLATE.
	knowsCollation(name string) bool

	// outlastsRollback reports whether a token that is not a string may leave something in the session that a rollback does not remove.
	// first is the token with which its statement begins.
	outlastsRollback(token, first sqltree.Token) bool
}

// parse returns the tree of a query with Postfix's placeholders, as a server with the default settings reads it.
func parse(query string, dialect Dialect) (*sqltree.Tree, error) {
	return sqltree.Parse(markKey(query), dialect.syntax(""))
}

// MySQL is the Dialect of MySQL and MariaDB.
type MySQL struct{}

func (MySQL) syntax(sqlMode string) sqltree.Syntax {
	modes := strings.Split(sqlMode, ",")
	return sqltree.Syntax{
		HasHashComments:        true,
		HasAmpersandsAsAnd:     true,
		HasDoubleQuotedStrings: !slices.Contains(modes, "ANSI_QUOTES"),
		HasPipesAsOr:           !slices.Contains(modes, "PIPES_AS_CONCAT"),
	}
}

func (MySQL) dependsOnSQLMode(query string) bool {
	return strings.ContainsAny(query, `"|`)
}

func (MySQL) castKeepsText(typeName string) bool {
	return slices.Contains([]string{"char", "nchar", "varchar", "binary"}, typeName)
}

func (MySQL) knowsCollation(name string) bool {
	return knownMySQLCollation.MatchString(name)
}

func (MySQL) outlastsRollback(token, _ sqltree.Token) bool {
	isVariable := strings.Contains(token.Text, "@")
	return isVariable || token.Is("call", "get_lock", "last_insert_id")
}

// PostgreSQL is the Dialect of PostgreSQL.
type PostgreSQL struct{}

func (PostgreSQL) syntax(string) sqltree.Syntax {
	return sqltree.Syntax{}
}

func (PostgreSQL) dependsOnSQLMode(string) bool {
	return false
}

// castKeepsText leaves out "char", which has a length of one.
func (PostgreSQL) castKeepsText(typeName string) bool {
	return slices.Contains([]string{"text", "varchar", "character varying", "citext", "text[]"}, typeName)
}

// builtInCollation matches the names of the collations that come with PostgreSQL, all of which compare bytes for equality.
var builtInCollation = regexp.MustCompile(`^(c|posix|default|ucs_basic|unicode|[a-z]{2}_[a-z]{2}|[a-z-]+-x-icu)(\.utf-?8)?$`)

func (PostgreSQL) knowsCollation(name string) bool {
	return builtInCollation.MatchString(name)
}

func (PostgreSQL) outlastsRollback(token, first sqltree.Token) bool {
	endsTransaction := first.Is("commit", "end", "rollback", "abort", "prepare")
	return endsTransaction || strings.Contains(token.Text, "advisory_lock")
}
