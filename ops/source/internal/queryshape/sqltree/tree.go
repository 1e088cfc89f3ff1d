// Package sqltree parses the SELECT statements of MySQL and PostgreSQL into a tree.
//
// The parser is strict: it reads every token or fails, so a caller that handles each kind of node has overlooked nothing. It knows the
// SQL that lookup queries use. It refuses other statements, variables, window functions, and text that servers read in different ways.
//
// The tree says how a query is built, and not what its names and functions mean. Parentheses leave no node of their own.
package sqltree

import (
	"iter"
	"slices"
)

// A Tree is a parsed text.
type Tree struct {
	Text       string
	Tokens     []Token
	Statements []*Query

	// These list all nodes of their type, however deeply they are nested.
	Queries []*Query
	Selects []*Select
	Sources []*Source
	Exprs   []*Expr
}

// A Query is one SELECT, or several queries that UNION, INTERSECT or EXCEPT combines.
type Query struct {
	With        []CommonTable
	IsRecursive bool

	Select    *Select  // nil if the query has Parts
	Parts     []*Query // a query in parentheses is a single part
	Operators []string // the words between the parts, such as "union" or "union all"

	OrderBy   []*Expr
	Limits    []*Expr // the numbers after LIMIT, OFFSET and FETCH
	LocksRows bool    // it ends with FOR UPDATE or the like
}

// A CommonTable is a table that WITH defines.
type CommonTable struct {
	Name    string
	Columns []string // nil if the columns keep the names that Query gives them
	Query   *Query
}

// A Select is the part of a query from the keyword SELECT to the end of HAVING.
type Select struct {
	Span
	IsDistinct bool
	DistinctOn []*Expr
	Results    []Result
	From       []*Source
	Where      *Expr // may be nil
	GroupBy    []*Expr
	Having     *Expr // may be nil

	Rows Span // the clauses FROM and WHERE, which choose the rows
}

// A Result is one column that a SELECT returns.
type Result struct {
	*Expr
	Alias string // may be empty
}

// ColumnName returns the name under which other clauses can refer to the result, or "".
func (r Result) ColumnName() string {
	e := r.Expr
	for e.Kind == Cast || e.Kind == Collate { // PostgreSQL keeps the name of the operand.
		e = e.Args[0]
	}
	if r.Alias == "" && (e.Kind == Column || e.Kind == Call) {
		return e.Name
	}
	return r.Alias
}

// A JoinKind says which rows a join keeps although they have no partner.
type JoinKind int

// The kinds of joins. The first table after FROM and a table after a comma have InnerJoin.
const (
	InnerJoin JoinKind = iota
	LeftJoin
	RightOrFullJoin
)

// A Source is an item after FROM or JOIN. Exactly one of Table, Query, Call and Group is set.
type Source struct {
	Table []Token // the parts of its name, as in mail.alias
	Query *Query
	Call  *Expr
	Group []*Source // joins in parentheses

	Alias     string   // by default, the last part of Table
	Columns   []string // new names for its columns, or nil
	IsLateral bool     // Query may refer to the sources before it

	// These say how it is joined to the sources before it.
	Join      JoinKind
	IsNatural bool
	On        *Expr // may be nil
	Using     []string
}

// A Kind is the kind of an expression.
type Kind int

// The kinds of expressions, with the fields of Expr that they use.
const (
	Text     Kind = iota // the string Name, without its quotes
	Number               // the number Name, or TRUE or FALSE
	Null                 // NULL
	Column               // the column Name of the table Qualifier, which may be empty
	Star                 // all columns of the table Qualifier, or of all tables
	Call                 // the function Name with Args; TRIM(x FROM y) has the Args y and x
	Operator             // the operator Name, such as "=", "not in" or "is null", with Args; a join of strings is named "concat"
	Case                 // CASE Subject WHEN Tests[i] THEN Args[i] END; Subject may be nil, and a further argument follows ELSE
	Cast                 // Args[0] converted to the type Name, with a Length if that is not zero
	Convert              // Args[0] converted to the character set Name
	Collate              // Args[0] with the collation Name
	Interval             // INTERVAL Args[0]
	Row                  // the list (Args) or ARRAY[Args]
	Subquery             // (Query)
)

// An Expr is an expression. All its names are in lower case. The Name of a quoted or qualified function is in quotes, so that it
// differs from that of any built-in one.
type Expr struct {
	Span
	Kind      Kind
	Name      string
	Qualifier string
	Args      []*Expr
	Subject   *Expr
	Tests     []*Expr
	Length    int
	Query     *Query
}

// Is reports whether an expression is of a kind, and has one of some names.
func (e *Expr) Is(kind Kind, names ...string) bool {
	return e.Kind == kind && slices.Contains(names, e.Name)
}

// Split returns the operands of a chain of some operators, such as a, b and c for "a AND (b AND c)". Any other expression is its own
// only operand, and nil has none.
func (e *Expr) Split(operators ...string) []*Expr {
	if e == nil {
		return nil
	}
	if !e.Is(Operator, operators...) {
		return []*Expr{e}
	}
	var operands []*Expr
	for _, argument := range e.Args {
		operands = append(operands, argument.Split(operators...)...)
	}
	return operands
}

// Within yields an expression and all those inside it, including those of its subqueries.
func (t *Tree) Within(outer *Expr) iter.Seq[*Expr] {
	return func(yield func(*Expr) bool) {
		for _, e := range t.Exprs {
			if outer.Contains(e.Span) && !yield(e) {
				return
			}
		}
	}
}

// Parent returns the expression that has another one among its Args, or nil.
func (t *Tree) Parent(argument *Expr) *Expr {
	for _, e := range t.Exprs {
		if slices.Contains(e.Args, argument) {
			return e
		}
	}
	return nil
}

// TokenBefore returns the last token that ends before a span begins, or the zero value.
func (t *Tree) TokenBefore(span Span) Token {
	for _, token := range slices.Backward(t.Tokens) {
		if token.End <= span.Start {
			return token
		}
	}
	return Token{}
}

// TokenAfter returns the first token that begins after a span ends, or the zero value.
func (t *Tree) TokenAfter(span Span) Token {
	for _, token := range t.Tokens {
		if token.Start >= span.End {
			return token
		}
	}
	return Token{}
}

// A Span is a range of bytes in Tree.Text.
type Span struct {
	Start int
	End   int // exclusive
}

// Contains reports whether another span is a part of this one.
func (s Span) Contains(other Span) bool {
	return s.Start <= other.Start && other.End <= s.End
}

// In returns the bytes of a text that the span covers.
func (s Span) In(text string) string {
	return text[s.Start:s.End]
}
