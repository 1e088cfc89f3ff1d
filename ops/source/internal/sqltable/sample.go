package sqltable

// "postraft source check" compares a dump with Postfix's lookups. This file examines the columns that the lookup compares with the key,
// such as address in WHERE address = '%s'. It does not use the dump's conditions, so it can reveal what the dump misses.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape"
)

// Sample implements conn.TableReader. Some of its queries are guesses, so it fails only if none of them works.
func (r *Reader) Sample(ctx context.Context, add func(value string)) error {
	failure := errors.New("the query for one key compares no column of a table with the key")
	hasSucceeded := false
	for _, query := range queryshape.KeyColumnQueries(r.Lookup, r.Language.Dialect) {
		err := r.dump(ctx, query, func(row [][]byte) error {
			add(string(row[0]))
			return nil
		})
		if err != nil {
			failure = err
			continue
		}
		hasSucceeded = true
	}
	if hasSucceeded {
		return nil
	}
	return failure
}

// AccentBlindCollations implements conn.TableReader.
func (r *Reader) AccentBlindCollations(ctx context.Context) []string {
	queries := queryshape.KeyColumnQueries(r.Lookup, r.Language.Dialect)
	if dump := r.Work.File.Get(dumpSetting); len(queries) == 0 && dump != "" {
		queries = []string{strings.TrimRight(dump, "; ")}
	}

	var collations []string
	for _, query := range queries {
		test := fmt.Sprintf("WITH d (k, v) AS (\n%s\n) SELECT %s FROM d WHERE k IS NOT NULL LIMIT 1", query, r.Language.AccentTest)

		// The test fails for a wrong guess, and for a character set without accents. Neither has anything to report.
		_ = r.dump(ctx, test, func(row [][]byte) error {
			collation, ignoresAccents := row[0], row[1]
			if string(ignoresAccents) == "1" {
				collations = append(collations, string(collation))
			}
			return nil
		})
	}
	slices.Sort(collations)
	return slices.Compact(collations)
}
