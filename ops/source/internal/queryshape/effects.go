package queryshape

// This file decides whether an SQL query has effects, or gives different answers for the same rows. Only the answers of a query that does
// neither may be shared between lookups, and only such a query may run in a read-only transaction.

import (
	"slices"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// IsRepeatable reports whether a query only reads rows, so that running it twice gives the same answer and has no effect. That excludes
// procedures, variables, sequences, locks, chance, and every function that is not known to be harmless. The text does not show what a
// view does.
func IsRepeatable(query string, dialect Dialect) bool {
	tree, err := parse(query, dialect)
	if err != nil || len(tree.Statements) != 1 {
		return false
	}
	locksRows := slices.ContainsFunc(tree.Queries, func(q *sqltree.Query) bool { return q.LocksRows })
	return !locksRows && !slices.ContainsFunc(tree.Exprs, mayHaveEffect)
}

func mayHaveEffect(e *sqltree.Expr) bool {
	if e.Kind == sqltree.Call {
		return !slices.Contains(slices.Concat(stableFunctions(), clockFunctions(), otherHarmlessFunctions()), e.Name)
	}
	return e.Is(sqltree.Column, "nextval", "currval") // MariaDB reads a sequence as turns.nextval.
}

// stableFunctions are built in, and depend only on their arguments.
func stableFunctions() []string {
	return []string{
		"concat", "concat_ws", "lower", "upper", "lcase", "ucase", "trim", "ltrim", "rtrim", "btrim", "left", "right", "mid", "substr",
		"substring", "substring_index", "split_part", "replace", "md5", "sha1", "find_in_set", "string_to_array", "unnest",
		"if", "ifnull", "nullif", "coalesce", "exists", "any", "some", "all", "count", "min", "max", "group_concat", "string_agg",
	}
}

// clockFunctions depend on the time.
func clockFunctions() []string {
	return []string{"now", "curdate", "current_date", "current_timestamp", "localtimestamp", "unix_timestamp", "utc_timestamp", "utc_date"}
}

// otherHarmlessFunctions are built in and have no effect. A fallback copy still renews the answers of a query with one of them more often.
func otherHarmlessFunctions() []string {
	return []string{
		"lpad", "rpad", "reverse", "instr", "locate", "position", "strpos", "length", "char_length", "char", "field",
		"regexp_replace", "regexp_substr", "regexp_like", "isnull", "greatest", "least", "sum", "array_agg", "array", "array_to_string",
		"json_value", "json_extract", "json_unquote", "json_contains", "inet_aton", "inet6_aton", "inet", "host",
		"current_time", "localtime", "from_unixtime", "date", "date_add", "date_sub", "extract",
	}
}

// MayChangeSession reports whether a query without placeholders may leave something in its session that a rollback does not remove, such
// as a variable or a lock. It looks at tokens, because such statements are among those that the parser refuses.
func MayChangeSession(query string, dialect Dialect) bool {
	var first sqltree.Token // of the current statement
	startsStatement := true
	for _, token := range sqltree.Tokenize(query, dialect.syntax("")) {
		if startsStatement {
			first = token
		}
		if token.Kind != sqltree.StringToken && dialect.outlastsRollback(token, first) {
			return true
		}
		startsStatement = token.Is(";")
	}
	return false
}
