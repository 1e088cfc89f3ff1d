package sqltable

// The server's catalog describes the tables that a query names, and their columns. It lists only the columns that the account may read,
// and the query can use no others.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape"
)

// Plan implements conn.TableReader. A view is read like a table, because the key cannot reach its definition.
func (r *Reader) Plan(ctx context.Context, shape queryshape.Shape) (queryshape.Plan, error) {
	if shape.DependsOnSQLMode() {
		mode, err := r.Querier.Values(ctx, "SELECT @@sql_mode")
		if err != nil {
			return queryshape.Plan{}, err
		}
		shape = shape.InSQLMode(strings.Join(mode, ","))
	}
	catalog, err := r.readCatalog(ctx, shape)
	if err != nil {
		return queryshape.Plan{}, err
	}
	return shape.PlanSQL(catalog), nil
}

// readCatalog returns the tables that a query names, sorted by name.
func (r *Reader) readCatalog(ctx context.Context, shape queryshape.Shape) ([]queryshape.CatalogTable, error) {
	if len(shape.Tables) == 0 {
		return nil, nil
	}
	byName := map[string]*queryshape.CatalogTable{}
	err := r.rows(ctx, r.Language.CatalogQuery(shape), func(row [][]byte) error {
		schema, table, column, columnType, collation := row[0], row[1], row[2], row[3], row[4]
		name := r.quoteName(schema) + "." + r.quoteName(table)
		if byName[name] == nil {
			byName[name] = &queryshape.CatalogTable{
				Word:        strings.ToLower(string(table)),
				Quoted:      name,
				Columns:     map[string]queryshape.CatalogColumn{},
				Schema:      string(schema),
				NeedsSchema: true,
			}
		}
		if isInDefaultSchema := string(row[5]) == "1"; isInDefaultSchema {
			byName[name].NeedsSchema = false
		}
		word := strings.ToLower(string(column))
		described := queryshape.CatalogColumn{
			Name:      string(column),
			Quoted:    r.quoteName(column),
			Type:      string(columnType),
			Collation: string(collation),
		}
		if other, exists := byName[name].Columns[word]; exists && other != described {
			described.Type = "of several columns named " + word // Their names differ only in case, which the analysis ignores.
		}
		byName[name].Columns[word] = described
		return nil
	})
	if err != nil {
		return nil, err
	}

	var tables []queryshape.CatalogTable
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if table := *byName[name]; shape.NamesTable(table) {
			tables = append(tables, table)
		}
	}
	return tables, nil
}

func (r *Reader) quoteName(name []byte) string {
	quote := r.Language.NameQuote
	return quote + strings.ReplaceAll(string(name), quote, quote+quote) + quote
}
