package queryshape_test

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"postraft/ops/source/internal/queryshape"
)

// catalogFor returns those of the tables "box" and "zone" that a query names.
func catalogFor(shape queryshape.Shape) []queryshape.CatalogTable {
	// Each column is NAME, NAME:TYPE or NAME:TYPE:COLLATION. The default is a text.
	tables := map[string]string{
		"box": "address login others token relay_pass zone_id:int used:bigint quota:bigint end:datetime raw:bytea list:_text " +
			"danish:varchar:utf8mb4_danish_ci old:varchar:latin1_swedish_ci shifted:text:und-u-ka-shifted folded:text:und-u-ks-level2",
		"zone": "id:int name active:tinyint",
	}
	var catalog []queryshape.CatalogTable
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		table := queryshape.CatalogTable{Word: name, Quoted: name, Schema: "mail", Columns: map[string]queryshape.CatalogColumn{}}
		for description := range strings.FieldsSeq(tables[name]) {
			column, rest, hasType := strings.Cut(description, ":")
			if !hasType {
				rest = "varchar"
			}
			columnType, collation, _ := strings.Cut(rest, ":")
			table.Columns[column] = queryshape.CatalogColumn{Quoted: column, Type: columnType, Collation: collation}
		}
		if slices.Contains(shape.Tables, name) {
			catalog = append(catalog, table)
		}
	}
	return catalog
}

func planOf(dialect queryshape.Dialect, query string) queryshape.Plan {
	shape := queryshape.OfSQL(query, dialect)
	return shape.PlanSQL(catalogFor(shape))
}

// namesOf returns the columns that a plan expects to be compared with the key.
func namesOf(plan queryshape.Plan) string {
	var names []string
	for _, use := range plan.Uses {
		for column, role := range use.Columns {
			if role&queryshape.Name != 0 {
				names = append(names, column)
			}
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

// asQuery makes a query of a condition on the table "box". It leaves a whole query as it is.
func asQuery(text string) string {
	if slices.ContainsFunc([]string{"SELECT", "(SELECT", "WITH", "CALL"}, func(start string) bool { return strings.HasPrefix(text, start) }) {
		return text
	}
	return "SELECT 1 FROM box WHERE " + text
}

// TestPlanSQL_Understood ensures that the listed forms raise no doubt, and that exactly the compared columns are names.
func TestPlanSQL_Understood(t *testing.T) {
	byDialect := map[queryshape.Dialect]map[string]string{
		queryshape.MySQL{}: {
			"address = '%s' AND end > NOW() AND others REGEXP 'a|b' LIMIT 1":                                              "address",
			"CONVERT(address USING utf8mb4) COLLATE utf8mb4_bin = _utf8mb4'%s'":                                           "address",
			"CAST(address AS CHAR CHARACTER SET utf8) = BINARY \"%s\"":                                                    "address",
			"CAST(zone_id AS CHAR) = '%u' OR CONCAT(used, '@', login) = '%s'":                                             "login used zone_id",
			"TRIM(BOTH ' ' FROM LOWER(address)) = TRIM('%s')":                                                             "address",
			"TRIM(LEADING '@' FROM address) = '%s'":                                                                       "address",
			"IF(used = 1 OR used = 2, address, login) = '%s'":                                                             "address login",
			"CASE WHEN used THEN address ELSE COALESCE(login, old) END <=> '%s'":                                          "address login old",
			"CASE '%u' WHEN login THEN 1 WHEN others THEN 2 END = 1":                                                      "login others",
			"NULLIF(login, '%u') IS NULL || FIND_IN_SET('%s', others)":                                                    "login others",
			"(login, others) IN (('%u', '%d'))":                                                                           "login others",
			"CONCAT('smtp:', address) = '%s' /* LIKE '%s' */":                                                             "address",
			"address LIKE '%%@%d'":                                                                                        "address",
			"'%d' IN (SELECT * FROM (SELECT name FROM zone) z)":                                                           "name",
			"(SELECT 1 FROM zone WHERE name='%s') UNION (SELECT 1 FROM box WHERE LOWER(box.`login`) = '%s')":              "login name",
			"SELECT IF(EXISTS(SELECT 1 FROM box WHERE address IN (SELECT CONCAT('%u', '@', name) FROM zone)), 'x', NULL)": "address name",
			"SELECT x FROM (SELECT login x FROM box UNION SELECT name FROM zone) s WHERE x = '%s'":                        "login name",
			"SELECT CONCAT(login, '@', others) AS mail FROM box HAVING mail = '%s'":                                       "login others",
			"SELECT CONCAT(JSON_VALUE(others, '$.a'), LEFT('%u', 1), '/%d/%u-') FROM box WHERE address = '%s'":            "address",
			"SELECT '%s' FROM zone UNION SELECT address FROM box":                                                         "address",
		},
		queryshape.PostgreSQL{}: {
			"address IS NOT DISTINCT FROM '%s'::text":                                                    "address",
			`"login" || '@' || folded = '%s' COLLATE "C"`:                                                "folded login",
			"'%s' = ANY(list) OR '%s' = ANY(string_to_array(others, ';'))":                               "list others",
			"login = ANY(ARRAY['%u', '%s'])":                                                             "login",
			"WITH k (a) AS (SELECT '%s'), b AS (SELECT * FROM box) SELECT 1 FROM k, b WHERE a = address": "address",
			"SELECT 1 FROM zone; SELECT 1 FROM box, LATERAL (SELECT login AS l) s WHERE l = '%u'":        "login",
		},
	}
	for dialect, cases := range byDialect {
		for text, want := range cases {
			plan := planOf(dialect, asQuery(text))
			if plan.Doubt != "" || len(plan.Patterns) > 0 || namesOf(plan) != want {
				t.Errorf("%s: the names are %q, and the doubt is %q", text, namesOf(plan), plan.Doubt)
			}
		}
	}
}

// TestPlanSQL_Doubts ensures that a query is doubted if it can find keys that are not names in the database.
func TestPlanSQL_Doubts(t *testing.T) {
	inBothDialects := []string{
		"CALL find('%s')",
		"SELECT CONCAT('x', find(LOWER('%s'))) FROM box",
		"SELECT mail.lower('%s')",
		"SELECT * FROM find('%s')",
		"SELECT 1 FROM everybody() e WHERE e.address = '%s'",
		"SELECT 1 FROM hidden WHERE EXISTS (SELECT 1 FROM box WHERE address = '%s')",
		"SELECT REPLACE('%u', '.', '') FROM box",
		"SELECT LEFT('%u', 40) FROM box",
		"SELECT name FROM zone INTERSECT SELECT '%s'",
		"SELECT COALESCE(login, '%u') AS l FROM box ORDER BY l LIMIT 1",
		"SELECT COALESCE(login, '%u') FROM box ORDER BY 1 LIMIT 1",
		"SELECT MIN(COALESCE(login, '%u')) FROM box",
		"SELECT 1 FROM box JOIN (SELECT '%s' AS address) k USING (address)",
		"WITH RECURSIVE r AS (SELECT login AS l FROM box UNION SELECT CONCAT(l, 'x') FROM r) SELECT 1 FROM r WHERE l = '%u'",
		"address = MD5('%s')",
		"REVERSE(address) = '%s'",
		"RIGHT('%s', LENGTH(address)) = address",
		"'%s' BETWEEN login AND address",
		"address >>= '%s'",
		"'%u'",
		"CASE WHEN '%u' THEN 1 END = 1",
		"'%u' = '%d'",
		"address = '%s' LIKE login",
		"address = SUBSTRING_INDEX('%d', '.', -2)",
		"address = SUBSTRING_INDEX('%u', '+', -1)",
		"address = SUBSTRING_INDEX('%d', '-', 1)",
		"address = SUBSTRING_INDEX('%s', '-', 1)",
		"SUBSTRING_INDEX(address, 'x', 1) = '%u'",
		"SUBSTRING_INDEX(address, '%u', 1) = login",
		"address = REPLACE('%u', '-', '')",
		"address = REPLACE('%u', '-', '+')",
		"TRIM('x' FROM address) = '%s'",
		"TRIM('-' FROM TRIM('.' FROM address)) = '%s'",
		"FIND_IN_SET(login, '%u')",
		"CONCAT_WS('+', login, others) = '%u'",
		"CONCAT('to=', login) = '%u' OR login = SUBSTRING_INDEX('%u', '=', 1)",
		"'%u' IN (SELECT GROUP_CONCAT(name SEPARATOR '+') FROM zone)",
		"address = 'list-%u'",
		"CONCAT(login, '-owner@', others) = '%s'",
		"CONCAT(COALESCE(others, ''), login) = '%u'",
		"'%s' IN (SELECT REVERSE(name) FROM zone)",
		"address = %s",
		"address = '%2.%1'",
		"token = '%u'",
		"missing = '%s'",
		"zone_id = '%u'",
		"'%u' = 0",
		"'%u' IN (SELECT id FROM zone)",
		"raw = '%s'",
		"danish = '%s'",
		"shifted = '%s'",
		"address = '%s' COLLATE utf8mb4_danish_ci",
		"CAST(address AS VARCHAR(20)) = '%s'",
		"CONVERT(address USING swe7) = '%s'",
		`address = '\%u'`,
		"'%s' LIKE CONCAT('%%.', name) OR '%s' = 'x'",
		"'%d' LIKE '%%-%%'",
	}
	byDialect := map[queryshape.Dialect][]string{
		queryshape.MySQL{}:      {"address = '%u' || '@' || '%d'", "address = '%s' /*! OR login LIKE '%u' */"},
		queryshape.PostgreSQL{}: {"login || others || '@' || address = '%s'", "address::char = '%s'", "address = '%s' COLLATE loose"},
	}
	for dialect, special := range byDialect {
		for _, text := range slices.Concat(inBothDialects, special) {
			if plan := planOf(dialect, asQuery(text)); plan.Doubt == "" {
				t.Errorf("dialect %d has no doubt about %s", dialect, text)
			}
		}
	}
}

// TestPlanSQL_Matching ensures that a plan has the characters at which a query cuts or joins names, and those that it treats specially.
func TestPlanSQL_Matching(t *testing.T) {
	for condition, want := range map[string]queryshape.Matching{
		"address = '%s'":                           {},
		"CONCAT(login, '@', others) = '%s'":        {Separators: "@"},
		"SUBSTRING_INDEX(address, '@', -1) = '%s'": {Separators: "@"},
		"TRIM(TRAILING '.' FROM address) = '%s'":   {Trimmed: "."},
		"address LIKE '%s'":                        {Wildcards: "%_"},
		"BINARY old = '%s'":                        {Wildcards: "?", IsASCIIOnly: true},
		"CONVERT(address USING latin1) = '%s'":     {Wildcards: "?", IsASCIIOnly: true},
		"'%u' NOT LIKE '%%+%%'":                    {Separators: "@+", Delimiters: "+"},

		"login = SUBSTRING_INDEX(REPLACE('%u', '-', '+'), '+', 1)": {Separators: "@-+", Delimiters: "-+"},
	} {
		got := planOf(queryshape.MySQL{}, asQuery(condition)).Matching
		got.Literals = nil
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v", condition, got)
		}
	}
}

// TestPlanSQL_Patterns ensures that a plan says how to find out whether a pattern can match.
func TestPlanSQL_Patterns(t *testing.T) {
	byColumn := queryshape.Pattern{Column: queryshape.Column{Table: "box", Name: "others"}}
	for query, want := range map[string]queryshape.Pattern{
		"SELECT COUNT(*) FROM box WHERE ('%s' REGEXP others) AND used ORDER BY 1": {RowQuery: "SELECT 1 FROM box WHERE (1 = 1) AND used LIMIT 1"},

		"SELECT 1 FROM box WHERE NOT '%s' LIKE others":                byColumn,
		"SELECT 1 FROM box WHERE '%s' LIKE others AND address = '%s'": byColumn,
	} {
		if got := planOf(queryshape.MySQL{}, query).Patterns; !slices.Equal(got, []queryshape.Pattern{want}) {
			t.Errorf("%s: got %+v", query, got)
		}
	}
}

// TestShape_InSQLMode ensures that a query is read as the server's settings say.
func TestShape_InSQLMode(t *testing.T) {
	shape := queryshape.OfSQL(`SELECT 1 FROM "box" WHERE "login" || '@' || "others" = '%s'`, queryshape.MySQL{})
	shape = shape.InSQLMode("PIPES_AS_CONCAT,ANSI_QUOTES")
	if plan := shape.PlanSQL(catalogFor(shape)); plan.Doubt != "" || namesOf(plan) != "login others" {
		t.Errorf("the names are %q, and the doubt is %q", namesOf(plan), plan.Doubt)
	}
}

// TestPlanSQL_Unparsed ensures that the columns of a query which is not understood are still read, and concern every key.
func TestPlanSQL_Unparsed(t *testing.T) {
	plan := planOf(queryshape.MySQL{}, "SELECT RANK() OVER (ORDER BY used) FROM box WHERE address = '%s'")
	if plan.Doubt == "" || namesOf(plan) != "address used" || describePaths(plan) != "box()" || !plan.IsVolatile {
		t.Errorf("got %+v", plan)
	}
}

// TestOfSQL_Passwords ensures that a query which returns a password is recognized, and that only the columns that select rows are read.
func TestOfSQL_Passwords(t *testing.T) {
	for _, result := range []string{"CONCAT(login, ':', relay_pass)", "login AS credential", "(SELECT relay_pass)"} {
		shape := queryshape.OfSQL("SELECT "+result+" FROM box WHERE address = '%d'", queryshape.MySQL{})
		columns := slices.Collect(maps.Keys(shape.PlanSQL(catalogFor(shape)).Uses[0].Columns))
		if !shape.HasSecretValues || !slices.Equal(columns, []string{"address"}) {
			t.Errorf("%s: secret: %v, columns: %v", result, shape.HasSecretValues, columns)
		}
	}
}

// TestOfSQL_RenamedResult ensures that a column counts as returned under another name too, so that a secret in it is not sampled.
func TestOfSQL_RenamedResult(t *testing.T) {
	shape := queryshape.OfSQL("SELECT x FROM (SELECT others AS x, address FROM box) b WHERE address = '%s'", queryshape.MySQL{})
	if !slices.Contains(shape.Returned, "others") || slices.Contains(shape.Returned, "address") {
		t.Errorf("got %q", shape.Returned)
	}
}

// TestIsSecret ensures that the names of passwords are recognized, and ordinary words that contain such a name are not.
func TestIsSecret(t *testing.T) {
	for name, want := range map[string]bool{
		"userPassword": true, "relay_pass": true, "smtppass": true, "pw": true, "client_secret": true, "token": true, "crypt": true,
		"bypass_spam": false, "secretary": false, "compass": false, "passenger": false, "encrypt": false,
	} {
		if got := queryshape.IsSecret(name); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// TestDumpQuery ensures that the key's condition is removed only where that leaves the other rows as they were.
func TestDumpQuery(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT (a) FROM t WHERE (b AND k = '%s') ORDER BY 1":  "SELECT k, (a) FROM t WHERE (b ) ORDER BY 2",
		"SELECT DISTINCT(a) FROM t WHERE k = '%s'":             "SELECT DISTINCT k, (a) FROM t",
		"SELECT a FROM t JOIN u ON b = c AND u.k = '%s' AND d": "SELECT u.k, a FROM t JOIN u ON b = c AND d",

		"SELECT a FROM t LEFT JOIN u ON b = c AND k = '%s'":     "",
		"SELECT a FROM t WHERE NOT (b AND k = '%s')":            "",
		"SELECT a FROM t WHERE b XOR c AND k = '%s'":            "",
		"SELECT a FROM t WHERE k = '%s' COLLATE utf8mb4_bin":    "",
		"SELECT RANK() OVER (ORDER BY a) FROM t WHERE k = '%s'": "",
		"SELECT DISTINCT ON (a) b FROM t WHERE k = '%s'":        "",
	} {
		if got, err := queryshape.DumpQuery(query, queryshape.MySQL{}); got != want {
			t.Errorf("%s: got %q, %v", query, got, err)
		}
	}
}

// FuzzPlanSQL ensures that no text makes the analysis panic.
func FuzzPlanSQL(f *testing.F) {
	f.Add("WITH k (a) AS (SELECT '%s') SELECT DISTINCT CASE a WHEN 1 THEN b.* END FROM k JOIN box b USING (a) WHERE x IN (1, 2) ORDER BY 1")
	f.Add("SELECT TRIM('@' FROM login) FROM (box LEFT JOIN zone ON id = 1) WHERE CAST(address AS CHAR(9)) LIKE SUBSTRING_INDEX('%u', '+', 1)")
	f.Add("(SELECT a FROM box WHERE address = '%s' AND end > NOW() - INTERVAL 1 DAY) UNION SELECT ARRAY[1]::text[] LIMIT 1")
	f.Fuzz(func(t *testing.T, query string) {
		for _, dialect := range []queryshape.Dialect{queryshape.MySQL{}, queryshape.PostgreSQL{}} {
			planOf(dialect, query)
			queryshape.IsRepeatable(query, dialect)
			queryshape.KeyColumnQueries(query, dialect)
			if dump, err := queryshape.DumpQuery(query, dialect); err == nil && dump == "" {
				t.Errorf("%s has an empty dump", query)
			}
		}
	})
}
