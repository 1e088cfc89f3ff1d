package source

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"postraft/dict/internal/database/queryshape"
)

// probeSQL adds the values of the columns that a lookup query compares with the key. It fails if it cannot read any of them.
func (f *file) probeSQL(ctx context.Context, lookup string, candidates *candidateKeys) error {
	failure := errors.New("the query for one key compares no column of a table with the key")
	succeeded := false
	for _, query := range queryshape.KeyColumnQueries(lookup, f.dialect()) {
		err := f.querySQL(ctx, query, func(value, _ []byte) error {
			candidates.addValue(string(value))
			return nil
		})
		if err != nil {
			failure = err
			continue
		}
		succeeded = true
	}
	if succeeded {
		return nil
	}
	return failure
}

// These expressions return the collation of the column k, and 1 if "e" equals "é" in it.
const (
	mysqlAccentTest = "COLLATION(k), CONCAT(LEFT(k, 0), 'e') = CONCAT(LEFT(k, 0), _utf8mb4 X'C3A9')"
	pgsqlAccentTest = `pg_collation_for(k), (left(k, 0) || 'e' = left(k, 0) || U&'\00E9')::int`
)

// collationRemarks reports the collations of key columns that ignore accents. It is best effort: a server that cannot run the
// test, for example because the column's character set has no accents, gets no remark.
func (f *file) collationRemarks(ctx context.Context) []string {
	lookup, _ := f.lookupQuery()
	queries := queryshape.KeyColumnQueries(lookup, f.dialect())
	if len(queries) == 0 && f.settings["dump_query"] != "" {
		queries = []string{strings.TrimRight(f.settings["dump_query"], "; ")}
	}
	test := mysqlAccentTest
	if f.kind == kindPgSQL {
		test = pgsqlAccentTest
	}

	var remarks messageSet
	for _, query := range queries {
		query = fmt.Sprintf("WITH d (k, v) AS (\n%s\n) SELECT %s FROM d WHERE k IS NOT NULL LIMIT 1", query, test)
		_ = f.querySQL(ctx, query, func(collation, isEqual []byte) error {
			if string(isEqual) == "1" {
				remarks.add(fmt.Sprintf("the collation %s ignores accents: Postfix finds jose@example.com when it looks up "+
					"josé@example.com, and the reverse, whereas a raft table finds only the stored spelling", collation))
			}
			return nil
		})
	}
	return remarks.sorted()
}
