package source

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"postraft/dict/internal/probing"
	"postraft/dict/internal/queryshape"
)

// An sqlTable implements serverTable for MySQL and PostgreSQL. It serves one round, which ends with ctx.
type sqlTable struct {
	ctx     context.Context
	file    *file
	session sqlSession
	shape   queryshape.Shape
}

func (t *sqlTable) query(text string, take rowFunc) error {
	defer t.file.received.Add(1)
	return t.session.readOnly(t.ctx, text, func(row [][]byte) error {
		t.file.received.Add(1)
		return take(row)
	})
}

// Rows implements serverTable. A view is read like a table, because the key cannot reach its definition.
func (t *sqlTable) Rows(visit func([]probing.Cell) error) (doubt string, err error) {
	tables, err := t.readCatalog()
	if err != nil {
		return "", fmt.Errorf("list the columns: %w", err)
	}
	hasValues := map[string]bool{} // by the name of a column
	for _, table := range tables {
		if err := t.readTable(table, hasValues, visit); err != nil {
			return "", fmt.Errorf("read the names in %s: %w", table.name, err)
		}
	}
	if len(tables) == 0 && len(t.shape.Tables) > 0 && !slices.Equal(t.shape.Tables, []string{"dual"}) {
		return "the server does not show the columns of its query", nil
	}

	for _, pattern := range t.shape.Patterns {
		canMatch, err := t.canMatch(pattern, hasValues)
		if canMatch || err != nil {
			return queryshape.PatternDoubt, err
		}
	}
	return "", nil
}

func (t *sqlTable) readTable(table catalogTable, hasValues map[string]bool, visit func([]probing.Cell) error) error {
	var quoted []string
	cells := make([]probing.Cell, len(table.columns))
	for i, column := range table.columns {
		quoted = append(quoted, column.quoted)
		cells[i] = probing.Cell{
			Column:   table.name + "." + column.quoted,
			HasNames: column.role&queryshape.Key != 0 || column.role&queryshape.Name != 0 && !column.isNumber,
			IsLink:   column.role&queryshape.Link != 0,
		}
	}
	isFilled := make([]bool, len(cells))
	err := t.query("SELECT "+strings.Join(quoted, ", ")+" FROM "+table.name, func(row [][]byte) error {
		for i, value := range row {
			cells[i].Value = value
			isFilled[i] = isFilled[i] || value != nil
		}
		return visit(cells)
	})
	for i, column := range table.columns {
		hasValues[column.word] = hasValues[column.word] || isFilled[i]
	}
	return err
}

// canMatch reports whether a pattern condition can find a row for some key.
func (t *sqlTable) canMatch(pattern queryshape.Pattern, hasValues map[string]bool) (bool, error) {
	if pattern.WithoutKey != "" {
		hasRows := false
		err := t.query(pattern.WithoutKey, func([][]byte) error {
			hasRows = true
			return nil
		})
		return hasRows, err
	}
	hasColumns := false
	for _, word := range pattern.Columns {
		isFilled, isColumn := hasValues[word]
		if isFilled {
			return true, nil
		}
		hasColumns = hasColumns || isColumn
	}
	return !hasColumns, nil
}

// harmlessKey matches a key that needs no quoting, wherever the query puts it.
var harmlessKey = regexp.MustCompile(`^[\w.@+-]*$`)

// values implements serverTable. Keys come from the database, so one that cannot be quoted safely is never sent.
func (t *sqlTable) values(key string) ([]string, error) {
	if strings.Contains(key, `\`) || !t.shape.CanQuote && !harmlessKey.MatchString(key) {
		return nil, errKeyFails
	}
	template, err := t.file.keyQuery()
	if err != nil {
		return nil, err
	}
	query, err := expandQuoted(template, key, key, func(part string) string { return strings.ReplaceAll(part, "'", "''") })
	if err != nil || query == nil {
		return nil, err // Postfix does not ask for a key that lacks a part.
	}

	var values []string
	err = t.query(string(query), func(row [][]byte) error {
		for _, value := range row {
			values = append(values, string(value))
		}
		return nil
	})
	if isCausedByKey(err) {
		return nil, errKeyFails
	}
	if err != nil {
		// The server's message may quote the query.
		return nil, errors.New("look up a key: " + strings.ReplaceAll(err.Error(), key, "(key)"))
	}
	return values, nil
}

// isCausedByKey reports whether a server has refused a query because of the values that it met: too many rows for a subquery, a value of
// the wrong type or character set, or an exception in a function. Any other error says that the server is in trouble.
func isCausedByKey(err error) bool {
	const erMixOfCollations, erMixOf3Collations, erMixOfManyCollations, erInvalidString = 1267, 1270, 1271, 1300
	if isMySQLError(err, erMixOfCollations, erMixOf3Collations, erMixOfManyCollations, erInvalidString) {
		return true
	}
	var state string
	if refusal, ok := errors.AsType[*mysql.MySQLError](err); ok {
		state = string(refusal.SQLState[:])
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		state = refusal.Code
	}
	return slices.ContainsFunc([]string{"21", "22", "45", "P0"}, func(class string) bool { return strings.HasPrefix(state, class) })
}
