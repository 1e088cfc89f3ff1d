package sqltable

// A fallback copy infers that the server finds nothing for most keys. To test that, the reader needs keys that do not depend on what it has
// understood of the query. This file lists all tables of the database, and reads the first rows of each.

import (
	"context"
	"fmt"
	"strings"

	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/copytable"
	"postraft/dict/internal/database/queryshape"
)

// ListTables implements conn.TableReader. It leaves out the views that the lookup does not mention, because one row of them may cost the
// server minutes.
func (r *Reader) ListTables(ctx context.Context, shape queryshape.Shape) ([]conn.ListedTable, error) {
	var tables []conn.ListedTable
	lookup := strings.ToLower(r.Lookup)
	err := r.rows(ctx, r.Language.AllColumnsQuery(shape), func(row [][]byte) error {
		schema, table, column, isView := row[0], row[1], row[2], string(row[3]) == "1"
		isMentioned := strings.Contains(lookup, strings.ToLower(string(table)))
		if isView && !isMentioned {
			return nil
		}
		name := r.quoteName(schema) + "." + r.quoteName(table)
		if len(tables) == 0 || tables[len(tables)-1].Name != name {
			tables = append(tables, conn.ListedTable{Name: name, IsMentioned: isMentioned})
		}
		last := &tables[len(tables)-1]
		last.Columns = append(last.Columns, string(column))
		return nil
	})
	return tables, err
}

// FirstRows implements conn.TableReader.
func (r *Reader) FirstRows(ctx context.Context, table conn.ListedTable, limit int) ([][]string, error) {
	var results []string
	for i, column := range table.Columns {
		// CONCAT turns any type into a text.
		results = append(results, fmt.Sprintf("LEFT(CONCAT(%s), %d) AS c%d", r.quoteName([]byte(column)), copytable.MaxKeyLen, i))
	}

	// A Querier may append a LIMIT of its own.
	query := fmt.Sprintf("SELECT * FROM (SELECT %s FROM %s LIMIT %d) AS first_rows", strings.Join(results, ", "), table.Name, limit)
	var rows [][]string
	err := r.rows(ctx, query, func(row [][]byte) error {
		values := make([]string, len(row))
		for i, value := range row {
			values[i] = string(value)
		}
		rows = append(rows, values)
		return nil
	})
	return rows, err
}
