package sqltable

// A challenge (package copyfill) needs keys that do not depend on the analysis of the query. So this file only scans the query's text. It
// reads the first rows of the tables that stand after FROM or JOIN, and of those only the columns whose names occur in the text. It reads
// nothing else, because the values would become keys, which the server may log.

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
)

// typeWithoutAddresses matches the types of columns that are useless for a sample.
var typeWithoutAddresses = regexp.MustCompile(`^(mediumblob|longblob|bytea|bool|interval|date.*|time.*)$`)

// NamedTables implements conn.TableReader.
func (r *Reader) NamedTables(ctx context.Context) ([]conn.NamedTable, error) {
	words := queryshape.Words(r.Lookup, r.Language.Dialect)
	catalog, err := r.readCatalog(ctx, queryshape.ScanTables(r.Lookup, r.Language.Dialect))
	if err != nil {
		return nil, err
	}
	var tables []conn.NamedTable
	for _, table := range catalog {
		named := conn.NamedTable{Name: table.Quoted}
		for _, word := range words {
			column, exists := table.Columns[word]
			if exists && !typeWithoutAddresses.MatchString(column.Type) {
				named.Columns = append(named.Columns, column.Name)
			}
		}
		tables = append(tables, named)
	}
	return tables, nil
}

// FirstRows implements conn.TableReader.
func (r *Reader) FirstRows(ctx context.Context, table conn.NamedTable, limit int) ([][]string, error) {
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
