package sqltable

import (
	"context"
	"errors"
	"slices"
	"strings"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
)

// ErrOneColumn is the error of Querier.Dump for a query that returns no values.
var ErrOneColumn = errors.New("dump_query returns one column: want the key, then the value")

// SeveralResults is the notice of Querier.Dump for a query with more than one result set.
const SeveralResults = "dump_query returns several result sets, and only the first is read: join them with UNION ALL"

// A RowFunc takes the columns of one row, with nil for NULL. The slices are valid only during the call.
type RowFunc func(row [][]byte) error

// A Querier runs statements in the current transaction of a session. After an error of the server, the transaction continues.
//
// If a RowFunc returns an error, the rest of the result may have no end. So the Querier does not read it, but closes the session.
type Querier interface {
	// Dump runs a query whose first column is a key, and whose other columns are values. It spells each key as a lookup would find it.
	Dump(ctx context.Context, work conn.Work, query string, take RowFunc) error

	// Rows runs one of postraft's own queries. The error is conn.ErrKeyFails if the values in some row have caused it.
	Rows(ctx context.Context, query string, take RowFunc) error

	// Values returns all cells that Postfix would get for a query. The error is conn.ErrKeyFails if the values in the query have caused it.
	Values(ctx context.Context, query string) ([]string, error)
}

// A Language describes the SQL of a server.
type Language struct {
	Dialect   queryshape.Dialect
	NameQuote string // encloses the name of a table or a column

	// CatalogQuery returns a query for the schema, the table, the name, the type and the collation of each column that a lookup may use.
	// queryshape.CatalogColumn describes the last two. A sixth result is 1 if the table's name needs no schema. A column may be
	// repeated, and then one such row is enough.
	CatalogQuery func(shape queryshape.Shape) string

	// AccentTest has two expressions: the collation of a column named k, and 1 if "e" equals "é" in that collation.
	AccentTest string
}

// IsCausedByValues reports whether an SQLSTATE says that a server has refused a query because of the values that it met: too many rows for
// a subquery, a value of the wrong type or character set, or an exception in a function. Any other error says that the server is in trouble.
func IsCausedByValues(state string) bool {
	const (
		cardinalityViolation = "21"
		dataException        = "22"
		userException        = "45"
		plpgsqlError         = "P0"
	)
	classes := []string{cardinalityViolation, dataException, userException, plpgsqlError}
	return slices.ContainsFunc(classes, func(class string) bool { return strings.HasPrefix(state, class) })
}

// QuoteWords returns some words of a query as a list of string literals, such as 'alias', 'mailbox'.
func QuoteWords(words ...string) string {
	// Servers disagree about backslashes, and no sensible name has one.
	escaper := strings.NewReplacer("'", "''", `\`, "")
	var quoted []string
	for _, word := range words {
		quoted = append(quoted, "'"+escaper.Replace(word)+"'")
	}
	return strings.Join(quoted, ", ")
}
