package queryshape

import (
	"slices"
	"strings"
)

// IsPlain reports whether a query only reads rows, so that running it twice gives the same answer and has no effect. That excludes
// procedures, variables, sequences, locks, chance, and every function that is not known to be harmless. The text does not show what a
// view does.
func IsPlain(query string, dialect Dialect) bool {
	// With these, the server may run text that tokenize takes for a comment or a string.
	for _, text := range []string{"/*!", "/*M!", "/**/", `\'`, `\"`} {
		if strings.Contains(query, text) {
			return false
		}
	}
	tokens := tokenize(markKey(query), dialect)
	if last := len(tokens) - 1; last >= 0 && tokens[last].is(";") {
		tokens = tokens[:last]
	}
	if len(tokens) == 0 || !tokens[0].is("select", "with", "(") {
		return false
	}
	for i := range tokens {
		if !isPlainToken(tokens, i) {
			return false
		}
	}
	return true
}

// isPlainToken reports whether the token at an index may occur in a plain query.
func isPlainToken(tokens []token, index int) bool {
	t := tokens[index]
	isCall := index+1 < len(tokens) && tokens[index+1].is("(")
	isQualified := index > 0 && tokens[index-1].is(".")
	switch {
	case t.kind == literal || t.kind == number:
		return true
	case t.hasKey(): // Outside a string, the key could be any SQL.
		return false
	case t.kind == symbol:
		return !strings.ContainsAny(t.text, "@#;{'\"`") && t.text != ":"
	case isCall && (isQualified || t.quote != 0): // This is a stored function, whatever its name.
		return false
	case t.kind == function:
		return slices.Contains(plainFunctions(), t.text)
	default:
		return (t.quote != 0 || !slices.Contains(effectWords(), t.text)) && !strings.HasPrefix(t.text, "$")
	}
}

// effectWords are the keywords with which a query writes, locks, uses a sequence, or samples rows. "for" covers FOR UPDATE and
// NEXT VALUE FOR.
func effectWords() []string {
	return []string{"insert", "update", "delete", "merge", "into", "for", "lock", "procedure", "nextval", "currval", "tablesample"}
}

// plainFunctions are built in, and depend only on their arguments and the time. Some are types or keywords that precede a parenthesis.
func plainFunctions() []string {
	return []string{
		"concat", "concat_ws", "lower", "upper", "lcase", "ucase", "trim", "ltrim", "rtrim", "btrim", "lpad", "rpad", "left", "right", "mid",
		"substr", "substring", "substring_index", "split_part", "replace", "reverse", "instr", "locate", "position", "strpos", "length",
		"char_length", "regexp_replace", "regexp_substr", "regexp_like", "md5", "sha1", "find_in_set", "field",
		"if", "ifnull", "isnull", "nullif", "coalesce", "greatest", "least",
		"count", "min", "max", "sum", "group_concat", "string_agg", "array_agg",
		"array", "array_to_string", "string_to_array", "unnest", "json_value", "json_extract", "json_unquote", "json_contains",
		"inet_aton", "inet6_aton", "inet", "host",
		"now", "curdate", "current_date", "current_timestamp", "utc_timestamp", "unix_timestamp", "from_unixtime", "date", "date_add",
		"date_sub", "extract",
		"cast", "convert", "char", "varchar", "decimal", "index",
	}
}
