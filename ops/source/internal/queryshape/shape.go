package queryshape

import (
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// A Shape is what the text of one query shows, without any help from the server.
type Shape struct {
	UsesLocalPart bool // the query has %s or %u
	UsesDomain    bool // the query has %s, %d, or a label of the domain such as %1

	// HasSecretValues says that the query returns a password.
	HasSecretValues bool

	// Returned has the names of the columns or attributes from which the result is made, in lower case. "*" stands for all.
	Returned []string

	// Tables has the names of the tables that an SQL query reads, and of their schemas, in lower case. Schemas has the latter as they
	// are written.
	Tables  []string
	Schemas []string

	// Quotes has the characters that enclose the SQL strings with a placeholder, and HasBareKey says that one is outside any string.
	Quotes     string
	HasBareKey bool

	// QuoteOfEach has the enclosing character for each placeholder, in their order. It is empty if that is uncertain for any of them.
	QuoteOfEach string

	// Columns has the attributes that an LDAP search uses, in lower case.
	Columns map[string]Role

	// HasKeyInDN says that the base of an LDAP search depends on the key. A domain outside ASCII is usually a syntax error there.
	HasKeyInDN bool

	marked     string // the text, with a mark for each placeholder
	tableNames []tableName
	sql        parsedSQL
	search     parsedSearch
}

type parsedSQL struct {
	dialect Dialect
	tokens  []sqltree.Token
	tree    *sqltree.Tree // nil if err is set
	err     error
}

// newShape returns a shape that knows which parts of the key a text uses.
func newShape(marked string) Shape {
	return Shape{
		UsesLocalPart: strings.ContainsAny(marked, wholeKeyMark+localPartMark),
		UsesDomain:    strings.ContainsAny(marked, wholeKeyMark+domainMark+labelMark),
		marked:        marked,
	}
}

// OfSQL returns the shape of a query, as a server with the default settings reads it.
func OfSQL(query string, dialect Dialect) Shape {
	return shapeOfSQL(markKey(query), dialect, "")
}

// DependsOnSQLMode reports whether the settings of the server may change the meaning of a query from OfSQL.
func (s Shape) DependsOnSQLMode() bool {
	return s.sql.dialect.dependsOnSQLMode(s.marked)
}

// InSQLMode returns the shape of the same query on a server with a value of MySQL's sql_mode. With ANSI_QUOTES, for example, "address" is
// a column instead of a string.
func (s Shape) InSQLMode(sqlMode string) Shape {
	reread := shapeOfSQL(s.marked, s.sql.dialect, sqlMode)
	reread.HasSecretValues = reread.HasSecretValues || s.HasSecretValues
	return reread
}

func shapeOfSQL(marked string, dialect Dialect, sqlMode string) Shape {
	syntax := dialect.syntax(sqlMode)
	shape := newShape(marked)
	shape.sql = parsedSQL{dialect: dialect, tokens: sqltree.Tokenize(marked, syntax)}
	shape.noteQuotes()

	shape.sql.tree, shape.sql.err = sqltree.Parse(marked, syntax)
	if shape.sql.err != nil {
		shape.noteTables(scanTableNames(marked, dialect))
		shape.Returned = shape.sql.words() // Any word may be a column of the result.
	} else {
		shape.noteTables(parsedTableNames(shape.sql.tree))
		shape.Returned = namesReturnedBy(shape.sql.tree.Statements...)
	}
	shape.HasSecretValues = slices.ContainsFunc(shape.Returned, IsSecret)
	if shape.sql.err == nil {
		shape.Returned = append(shape.Returned, renamedColumns(shape.sql.tree)...)
	}
	return shape
}

// noteQuotes sets Quotes, HasBareKey and QuoteOfEach.
func (s *Shape) noteQuotes() {
	for _, token := range s.sql.tokens {
		if !hasKeyMark(token.Text) {
			continue
		}
		if token.Kind != sqltree.StringToken {
			s.HasBareKey = true
			continue
		}
		s.Quotes = withCharacter(s.Quotes, token.Quote)
		s.QuoteOfEach += strings.Repeat(token.Quote, countKeyMarks(token.Text))
	}

	// Whether a backslash escapes a quote depends on the settings of the server.
	if len(s.QuoteOfEach) != countKeyMarks(s.marked) || strings.Contains(s.marked, `\`) {
		s.QuoteOfEach = ""
	}
}

// noteTables sets tableNames, Tables and Schemas.
func (s *Shape) noteTables(names []tableName) {
	s.tableNames = names
	for _, name := range names {
		if name.schema != "" {
			s.Tables = append(s.Tables, strings.ToLower(name.schema))
			s.Schemas = append(s.Schemas, name.schema)
		}
		s.Tables = append(s.Tables, name.table)
	}
}

func parsedTableNames(tree *sqltree.Tree) []tableName {
	var names []tableName
	for _, source := range tree.Sources {
		if source.Table != nil {
			names = append(names, newTableName(source.Table))
		}
	}
	return names
}

// Words returns the distinct keywords and names of a query, in their order and in lower case. It only splits the text, so it also works for
// a query that the parser refuses. A text in double quotes counts as a name, which it is on some servers.
func Words(query string, dialect Dialect) []string {
	split := parsedSQL{tokens: sqltree.Tokenize(markKey(query), dialect.syntax("ANSI_QUOTES"))}
	var words []string
	for _, word := range split.words() {
		if !hasKeyMark(word) && !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	return words
}

// words returns the keywords and names of the query, apart from those of functions.
func (p parsedSQL) words() []string {
	var words []string
	for i, token := range p.tokens {
		isFunction := i+1 < len(p.tokens) && p.tokens[i+1].Is("(")
		if token.Kind == sqltree.WordToken && !isFunction {
			words = append(words, token.Text)
		}
	}
	return words
}

// namesReturnedBy returns Shape.Returned for some queries. It includes the aliases of their results.
func namesReturnedBy(queries ...*sqltree.Query) []string {
	var names []string
	for _, query := range queries {
		names = append(names, namesReturnedBy(query.Parts...)...)
		if query.Select == nil {
			continue
		}
		for _, result := range query.Select.Results {
			names = append(names, result.Alias)
			names = append(names, namesIn(result.Expr)...)
		}
	}
	return names
}

// renamedColumns returns the columns to which any SELECT gives another name, such as hop in SELECT x FROM (SELECT hop AS x FROM relay) r.
// The result of the query may be made from them.
func renamedColumns(tree *sqltree.Tree) []string {
	var names []string
	for _, clauses := range tree.Selects {
		for _, result := range clauses.Results {
			if result.Alias != "" {
				names = append(names, namesIn(result.Expr)...)
			}
		}
	}
	return names
}

// namesIn returns the columns from which the value of an expression is made.
func namesIn(e *sqltree.Expr) []string {
	switch {
	case e.Kind == sqltree.Column:
		return []string{e.Name}
	case e.Kind == sqltree.Star:
		return []string{"*"}
	case e.Kind == sqltree.Subquery:
		return namesReturnedBy(e.Query)
	case e.Is(sqltree.Call, "exists", "count"):
		return nil
	}
	var names []string
	for _, argument := range e.Args {
		names = append(names, namesIn(argument)...)
	}
	return names
}

func withCharacter(set, character string) string {
	if strings.Contains(set, character) {
		return set
	}
	return set + character
}
