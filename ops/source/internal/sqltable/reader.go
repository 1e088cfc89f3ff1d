package sqltable

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/queryshape"
)

// A Reader implements conn.TableReader for an SQL table. All fields are required.
type Reader struct {
	Querier  Querier
	Language Language
	Work     conn.Work

	// Lookup is Postfix's query for one key. It is empty if the file has only a query for all entries.
	Lookup string
}

// Dump implements conn.TableReader.
func (r *Reader) Dump(ctx context.Context, sink conn.Sink) error {
	return r.dump(ctx, r.Work.File.Get(dumpSetting), func(row [][]byte) error {
		key := row[0]
		for _, value := range row[1:] {
			if err := sink.Add(key, value); err != nil {
				return err
			}
		}
		return nil
	})
}

// ReadRows implements conn.TableReader. A view may fail for a row that no lookup uses, for example by dividing by zero. That must not
// keep its copies from being filled.
func (r *Reader) ReadRows(ctx context.Context, table conn.ServerTable, add func(iter.Seq2[int, []byte]) error) (whyHidden string, err error) {
	query := "SELECT " + strings.Join(table.Columns, ", ") + " FROM " + table.Name
	err = r.rows(ctx, query, func(row [][]byte) error {
		return add(slices.All(row))
	})
	if errors.Is(err, conn.ErrKeyFails) {
		return "the server fails to list all rows of " + table.Name, nil
	}
	return "", err
}

// HasPatterns implements conn.TableReader. In a query such as SELECT goto FROM alias WHERE '%s' REGEXP address AND is_regexp = 1, a row is
// a pattern, which matches keys that occur in no row. Most sites with that query have no such row, and their copy can then be complete.
func (r *Reader) HasPatterns(ctx context.Context, query copyfill.Query, tables map[string]*copyfill.Rows) (bool, error) {
	for _, pattern := range query.Plan.Patterns {
		canMatch, err := r.canMatch(ctx, pattern, tables)
		if canMatch || err != nil {
			return canMatch, err
		}
	}
	return false, nil
}

// canMatch reports whether the condition with a pattern can find a row for some key. Its RowQuery selects the rows that meet the other
// conditions, such as is_regexp = 1. If there is no such query, any value in the pattern's column counts.
func (r *Reader) canMatch(ctx context.Context, pattern queryshape.Pattern, tables map[string]*copyfill.Rows) (bool, error) {
	if pattern.RowQuery == "" {
		return tables[pattern.Column.Table].HasValueIn(pattern.Column.Name), nil
	}
	values, err := r.Querier.Values(ctx, pattern.RowQuery)
	if errors.Is(err, conn.ErrKeyFails) {
		return true, nil // The pattern has kept the query from some row for which its other conditions fail.
	}
	return len(values) > 0, err
}
