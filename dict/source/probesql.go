package source

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The expressions below do not parse SQL. They only guess at tables and columns, and the server rejects the wrong guesses.

// sqlName matches an identifier, which may be quoted.
const sqlName = "(?:[\\pL_][\\pL\\d_$]*|`[^`]+`|\"[^\"%]+\")"

var (
	// tableList matches the tables after FROM or JOIN, with their aliases.
	tableList = regexp.MustCompile(`(?i)\b(?:from|join)\s+((?:` + qualifiedName + `(?:\s+(?:as\s+)?\w+)?\s*,\s*)*` + qualifiedName + `)`)

	// conditionBoundary matches the keywords between which a single condition stands.
	conditionBoundary = regexp.MustCompile(`(?i)\b(?:select|from|join|where|on|and|or|when|then|union|order|group|having|limit)\b`)

	// columnReference matches a name with its qualifiers. It captures the last part, and the parenthesis after a function's name.
	columnReference = regexp.MustCompile(`(?:` + sqlName + `\.)*(` + sqlName + `)(\s*\()?`)

	keyPlaceholder = regexp.MustCompile(`%[sudSUD1-9]`)
	stringLiteral  = regexp.MustCompile(`'[^']*'|"[^"]*%[^"]*"|::\w+`)
	sqlKeyword     = regexp.MustCompile(`(?i)^(like|ilike|rlike|regexp|in|not|is|null|binary|collate|as|using|any|true|false)$`)
)

const qualifiedName = sqlName + `(?:\.` + sqlName + `)*`

// keyColumnQueries returns a query with two columns for each column that a lookup query may compare with the key.
func keyColumnQueries(lookup string) []string {
	var tables []string
	for _, match := range tableList.FindAllStringSubmatch(lookup, -1) {
		for item := range strings.SplitSeq(match[1], ",") {
			tables = append(tables, strings.Fields(item + " _")[0])
		}
	}

	var queries []string
	for _, condition := range conditionBoundary.Split(lookup, -1) {
		if !keyPlaceholder.MatchString(condition) {
			continue
		}
		for _, match := range columnReference.FindAllStringSubmatch(stringLiteral.ReplaceAllString(condition, " "), -1) {
			column, isFunction := match[1], match[2] != ""
			if isFunction || sqlKeyword.MatchString(column) {
				continue
			}
			for _, table := range tables {
				queries = append(queries, fmt.Sprintf("SELECT %s, 1 FROM %s", column, table))
			}
		}
	}
	slices.Sort(queries)
	return slices.Compact(queries)
}

// probeSQL adds the values of the columns that a lookup query compares with the key. It fails if it cannot read any of them.
func (f *file) probeSQL(ctx context.Context, lookup string, candidates *candidateKeys) error {
	failure := errors.New("the query for one key compares no column of a table with the key")
	succeeded := false
	for _, query := range keyColumnQueries(lookup) {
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
	queries := keyColumnQueries(lookup)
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
