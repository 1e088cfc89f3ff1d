package queryshape_test

import (
	"strings"
	"testing"

	"postraft/ops/source/internal/queryshape"
)

// TestScanTables ensures that a name counts as a table exactly where SQL expects one.
func TestScanTables(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT email FROM accounts WHERE user = '%u' AND domain = '%d'":              "accounts",
		"SELECT user, domain FROM accounts user ORDER BY user, domain":                "accounts",
		"SELECT 1 FROM a AS user, b domain LEFT JOIN c ON c.user = f(x, user), d":     "a b c d",
		"SELECT 1 FROM (a JOIN b USING (user, domain)) STRAIGHT_JOIN `C`":             "a b c",
		`SELECT 1 FROM Mail."Box", ONLY b`:                                            "mail box b",
		"SELECT (SELECT user FROM a), user FROM (SELECT user, domain FROM b) x, c":    "a b c",
		"SELECT 1 FROM a WHERE x IN (TABLE b) UNION SELECT user, domain FROM c":       "a b c",
		"SELECT TRIM('.' FROM user), x IS DISTINCT FROM user FROM a":                  "a",
		"SELECT 1 FROM a JOIN b ON a.where = ANY (ARRAY[x, user]), c":                 "a b c",
		"SELECT 1 FROM user('%s'), LATERAL unnest(domain) WITH ORDINALITY, a":         "a",
		"SELECT 1 FROM a USE INDEX (user), b GROUP BY user, domain WITH ROLLUP":       "a b",
		"WITH user AS (SELECT 1 FROM a), b (x) AS (TABLE user) SELECT 1 FROM user, b": "a",
		"WITH a AS (SELECT 1 FROM a) SELECT 1 FROM a, mail.a":                         "a mail a",
		"WITH RECURSIVE user AS (SELECT 1 FROM a, user) SELECT 1 FROM user":           "a",
		"SELECT 1 FROM (WITH a AS (SELECT 1) SELECT 1 FROM a) x, a":                   "a",
		"SET @user = '%u'; SELECT 'FROM user' /* FROM user */ FROM a; SELECT 1, user": "a",
		"SELECT 1 FROM a USE INDEX FOR JOIN (user)":                                   "a",
		"CALL user('%s')":                  "",
		"SELECT 1 FROM `users_%d`))) FROM": "",
	} {
		shape := queryshape.ScanTables(query, queryshape.MySQL{})
		if got := strings.Join(shape.Tables, " "); got != want {
			t.Errorf("%s\nhas the tables %q, want %q", query, got, want)
		}
	}
}

// TestPlanSQL_OnlyNamedTables ensures that a plan has no table that merely shares its name with a column, or with a table of another
// schema, whether or not the parser accepts the query.
func TestPlanSQL_OnlyNamedTables(t *testing.T) {
	columns := map[string]queryshape.CatalogColumn{"user": {Quoted: "user", Type: "varchar"}}
	all := []queryshape.CatalogTable{
		{Word: "box", Quoted: "panel.box", Schema: "panel", Columns: columns},
		{Word: "user", Quoted: "panel.user", Schema: "panel", Columns: columns},
		{Word: "mail", Quoted: "panel.mail", Schema: "panel", Columns: columns},
		{Word: "box", Quoted: "mail.box", Schema: "mail", NeedsSchema: true, Columns: columns},
		{Word: "user", Quoted: "mail.user", Schema: "mail", NeedsSchema: true, Columns: columns},
	}
	for query, want := range map[string]string{
		"SELECT 1 FROM box WHERE user = '%u'":                "panel.box",
		"SELECT 1 FROM mail.box WHERE user = '%u'":           "mail.box",
		"SELECT 1 FROM box b, mail.user WHERE b.user = '%u'": "panel.box mail.user",
	} {
		for _, text := range []string{query, query + " AND @unparsed"} {
			shape := queryshape.OfSQL(text, queryshape.MySQL{})
			var catalog []queryshape.CatalogTable
			for _, table := range all {
				if shape.NamesTable(table) {
					catalog = append(catalog, table)
				}
			}
			var read []string
			for _, use := range shape.PlanSQL(catalog).Uses {
				read = append(read, use.Table)
			}
			if got := strings.Join(read, " "); got != want {
				t.Errorf("%s\nreads %q, want %q", text, got, want)
			}
		}
	}
}
