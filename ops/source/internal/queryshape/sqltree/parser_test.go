package sqltree_test

import (
	"strings"
	"testing"

	"postraft/ops/source/internal/queryshape/sqltree"
)

func mysql() sqltree.Syntax {
	return sqltree.Syntax{HasHashComments: true, HasAmpersandsAsAnd: true, HasDoubleQuotedStrings: true, HasPipesAsOr: true}
}

// describe returns an expression in prefix notation, such as "=(a b)". A string is in quotes.
func describe(e *sqltree.Expr) string {
	if e.Kind == sqltree.Text {
		return "'" + e.Name + "'"
	}
	if len(e.Args) == 0 {
		return e.Name
	}
	var arguments []string
	for _, argument := range e.Args {
		arguments = append(arguments, describe(argument))
	}
	return e.Name + "(" + strings.Join(arguments, " ") + ")"
}

// TestParse_Expressions ensures that operators bind as the servers bind them, and that each syntax has its own quotes and comments.
func TestParse_Expressions(t *testing.T) {
	bySyntax := map[sqltree.Syntax]map[string]string{
		mysql(): {
			"a OR NOT b = c AND d":             "or(a and(not(=(b c)) d))",
			"a = b || c && d XOR e":            "||(=(a b) xor(&&(c d) e))",
			"a NOT BETWEEN b AND c AND d":      "and(not between(a b c) d)",
			"BINARY a = b COLLATE c IS TRUE":   "is true(=(binary(a) c(b)))",
			"TRIM(LEADING 'x' FROM `A`)":       "trim(a 'x')",
			"CONVERT(a USING utf8) IN (b, c)":  "in(utf8(a) b c)",
			`"it""s" = 'it''s' /* x */ # OR y`: `=('it"s' 'it's')`,
			"a --1":                            "-(a -(1))",
		},
		{}: {
			`"A" = b || c::text -- OR d`: "=(a concat(b text(c)))",
			"POSITION(a IN (b))":         "position(a b)",
			"mail.lower(a)":              `"lower"(a)`,
		},
	}
	for syntax, cases := range bySyntax {
		for text, want := range cases {
			tree, err := sqltree.Parse("SELECT "+text, syntax)
			if err != nil {
				t.Errorf("%s: %v", text, err)
			} else if got := describe(tree.Selects[0].Results[0].Expr); got != want {
				t.Errorf("%s: got %s, want %s", text, got, want)
			}
		}
	}
}

// TestParse_Refuses ensures that no part of a text is skipped.
func TestParse_Refuses(t *testing.T) {
	for _, text := range []string{
		"", "SELECT", "SELECT (1", "SELECT 1)", "SELECT 'a", "SELECT 1; DROP TABLE t", "SELECT a b c", "SELECT a = b = c", "SELECT 'a' 'b'",
		"SELECT @a", "SELECT $$a$$", `SELECT 'a\'b'`, "SELECT 1 /*! + 1 */", "SELECT 1 /* /* */ + 1 */", "SELECT 1 /* a",
		"SELECT f() OVER (ORDER BY a)", "SELECT 1 FROM t JOIN u USING a", "SELECT " + strings.Repeat("(", 100_000),
	} {
		if _, err := sqltree.Parse(text, mysql()); err == nil {
			t.Errorf("%.40s is accepted", text)
		}
	}
}
