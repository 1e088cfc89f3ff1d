package sources

// These tests look for queries whose fallback copy infers a wrong answer. The random ones know nothing of the forms that postraft lists:
// they take functions, types and collations from the server's catalog, and let the server compute the keys that such a query finds.

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/fallback"
)

// A catalogSite generates tables and queries on one server.
type catalogSite struct {
	t      *testing.T
	kind   string
	run    func(statement string) (firstColumn []string, err error)
	login  string // the settings of a Postfix file
	config string // Postfix's configuration directory
	random *rand.Rand

	functions  []string
	types      []string
	collations []string
}

// unfitFunction matches the functions that wait, have effects, or do not give the same result twice.
var unfitFunction = regexp.MustCompile(`(?i)sleep|benchmark|lock|wait|load_file|rand|uuid|sys|time|date|encrypt|_id$|row|val$|repeat|space|pad`)

// textSearch matches the types and functions that report an unfit key as a syntax error. That looks like a wrong query, so their table
// gets no copy that could be compared.
var textSearch = regexp.MustCompile(`tsquery|tsvector|^ts_`)

func startCatalogSite(t *testing.T, kind string) *catalogSite {
	s := &catalogSite{t: t, kind: kind, config: newSite(t), random: rand.New(rand.NewPCG(testSeed(t), 0))}
	if kind == "mysql" {
		server := sqlkit.StartMariaDB(t)
		server.Exec("ALTER DATABASE mail CHARACTER SET utf8mb4")
		s.run = connectToMariaDB(t, server)
		s.login = loginOf(server, "mail")
		s.functions = s.mustList("SELECT `function` FROM information_schema.SQL_FUNCTIONS")
		s.types = s.mustList("SELECT DISTINCT column_type FROM information_schema.COLUMNS")
		s.collations = s.mustList("SELECT collation_name FROM information_schema.COLLATIONS")
	} else {
		server := sqlkit.StartPostgreSQL(t)
		server.Exec("CREATE COLLATION loose (provider = icu, locale = 'und-u-ka-shifted-ks-level1', deterministic = false)",
			"CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)")
		s.run = connectToPostgreSQL(t, server)
		s.login = loginOf(server, "postgres")
		s.functions = s.mustList("SELECT DISTINCT proname FROM pg_proc WHERE provolatile = 'i' AND proargtypes[0] = 'text'::regtype")
		s.types = s.mustList("SELECT typname FROM pg_type WHERE typtype = 'b' AND typcategory IN ('S', 'N', 'U')")
		s.collations = s.mustList("SELECT quote_ident(collname) FROM pg_collation WHERE NOT collisdeterministic OR collname LIKE 'da%'")
	}
	s.functions = slices.DeleteFunc(s.functions, unfitFunction.MatchString)
	s.functions = slices.DeleteFunc(s.functions, textSearch.MatchString)
	s.types = slices.DeleteFunc(s.types, textSearch.MatchString)
	return s
}

// connectToMariaDB returns catalogSite.run.
func connectToMariaDB(t *testing.T, server *sqlkit.Database) func(string) ([]string, error) {
	db, err := sql.Open("mysql", "mail:"+clitest.ServerPassword+"@tcp("+server.Address+")/mail")
	kit.Must(t, err)
	t.Cleanup(func() { db.Close() })
	return func(statement string) ([]string, error) {
		rows, err := db.Query(statement)
		if err != nil {
			return nil, err
		}
		defer rows.Close()
		var values []string
		for rows.Next() {
			var value sql.NullString
			kit.Must(t, rows.Scan(&value))
			values = append(values, value.String)
		}
		return values, rows.Err()
	}
}

// connectToPostgreSQL returns catalogSite.run.
func connectToPostgreSQL(t *testing.T, server *sqlkit.Database) func(string) ([]string, error) {
	address := url.URL{Scheme: "postgresql", User: url.UserPassword("mail", clitest.ServerPassword), Host: server.Address, Path: "postgres"}
	conn, err := pgconn.Connect(t.Context(), address.String())
	kit.Must(t, err)
	t.Cleanup(func() { conn.Conn().Close() })
	return func(statement string) ([]string, error) {
		result := conn.ExecParams(t.Context(), statement, nil, nil, nil, nil).Read()
		var values []string
		for _, row := range result.Rows {
			values = append(values, string(row[0]))
		}
		return values, result.Err
	}
}

func (s *catalogSite) mustList(query string) []string {
	values, err := s.run(query)
	kit.Must(s.t, err)
	slices.Sort(values)
	return values
}

func storedNames() []string {
	return []string{"ann@example.com", "Bob.Lee@example.com", "håkan@example.com", "xcyx", "example.org.", "@example.net", "555-01", "42", "0"}
}

// createTable creates a table whose column "name" has a random type or collation, and those of the stored names that fit into it.
func (s *catalogSite) createTable(table string) error {
	columnType := pickOne(s.random, []string{
		"VARCHAR(99)",
		"VARCHAR(99) COLLATE " + pickOne(s.random, s.collations),
		pickOne(s.random, s.types),
	})
	if _, err := s.run(fmt.Sprintf("CREATE TABLE %s (id INT, name %s, other VARCHAR(99))", table, columnType)); err != nil {
		return err
	}
	for i, name := range storedNames() {
		// The server refuses the names that do not fit the type.
		_, _ = s.run(fmt.Sprintf("INSERT INTO %s VALUES (%d, '%s', 'other%[2]d')", table, i+1, name))
	}
	return nil
}

// wrap returns a random expression around an operand, or sometimes the operand itself.
func (s *catalogSite) wrap(operand string) string {
	argument := func() string { return pickOne(s.random, []string{"1", "3", "-1", "'x'", "'@'", "'.'", "''", "other"}) }
	function := pickOne(s.random, s.functions)
	return pickOne(s.random, []string{
		operand,
		operand,
		operand,
		fmt.Sprintf("%s(%s)", function, operand),
		fmt.Sprintf("%s(%s, %s)", function, operand, argument()),
		fmt.Sprintf("%s(%s, %s)", function, argument(), operand),
		fmt.Sprintf("%s(%s, %s, %s)", function, operand, argument(), argument()),
		fmt.Sprintf("CAST(%s AS %s)", operand, pickOne(s.random, s.types)),
		fmt.Sprintf("%s COLLATE %s", operand, pickOne(s.random, s.collations)),
		fmt.Sprintf("TRIM(BOTH %s FROM %s)", argument(), operand),
		fmt.Sprintf("CASE WHEN id = 1 OR id = 2 THEN %s ELSE %s END", argument(), operand),
	})
}

// lookalikes returns the keys that a server may confuse with some values.
func lookalikes(values []string) []string {
	keys := []string{"nobody@example.com", "far.test", "haakan@example.com", "hakan@example.com", "42q", "042", "55501", "cy", "boblee@example.com"}
	for _, value := range values {
		value = string(dict.Fold([]byte(value)))
		keys = append(keys, value, value+"q", "x"+value, value+"x", value+"@example.com", strings.Trim(value, "@."))
	}
	isUnfit := regexp.MustCompile(`^$|[^\pL\d.@-]|^.{100}`).MatchString
	return slices.Compact(slices.Sorted(slices.Values(slices.DeleteFunc(keys, isUnfit))))
}

// compareRandomQuery compares the copy of one random query with Postfix. It returns the numbers of keys that the server has found, and of
// those for which the copy has inferred an answer. Both are zero if the server refuses the query.
func (s *catalogSite) compareRandomQuery(table string) (found, inferred int) {
	column := s.wrap(s.wrap("name"))
	key := s.wrap(pickOne(s.random, []string{"'%s'", "'%s'", "'%u'"}))
	condition := pickOne(s.random, []string{column + " = " + key, key + " IN (SELECT " + column + " FROM " + table + ")"})
	query := fmt.Sprintf("SELECT id FROM %s WHERE %s ORDER BY id", table, condition)
	computed, err := s.run("SELECT " + column + " FROM " + table)
	if err != nil {
		return 0, 0
	}

	keys := lookalikes(slices.Concat(storedNames(), computed))
	if !s.accepts(query, "håkan") {
		keys = slices.DeleteFunc(keys, func(key string) bool { return !dict.IsASCII([]byte(key)) })
	}
	if !s.accepts(query, "ann") {
		return 0, 0 // Postfix would take a second to fail.
	}
	file := writeSettled(s.t, filepath.Join(s.config, table+".cf"), s.login+"query = "+query+"\n", 0o644)
	values, isValid := tryPostmap(s.config, s.kind+":"+file, keys)
	if !isValid {
		return 0, 0
	}
	described, entries := fillCopy(s.t, s.config, s.kind+":"+file)
	for _, key := range keys {
		value, isFound := values[key]
		answer, err := described.Lookup(entries, []byte(key))
		if err == nil && answer != (fallback.Answer{Found: isFound, Value: value}) {
			s.t.Errorf("%s: for %s, the copy has %+v, but Postfix gets %q", query, key, answer, value)
		}
	}
	if described.State(entries).Incomplete != "" {
		return len(values), 0
	}
	return len(values), len(keys) - len(values)
}

// accepts reports whether the server runs a query for a key with a local part.
func (s *catalogSite) accepts(query, local string) bool {
	_, err := s.run(strings.NewReplacer("%s", local+"@example.com", "%u", local).Replace(query))
	return err == nil
}

// tryPostmap is like askPostmap. isValid is false if the query fails for any key.
func tryPostmap(config, table string, keys []string) (values map[string]string, isValid bool) {
	cmd := exec.Command(kit.PostfixCommand("postmap"), "-c", config, "-q", "-", table)
	cmd.Stdin = strings.NewReader(strings.Join(keys, "\n") + "\n")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, _ := cmd.Output() // The exit code is 1 if no key is found.
	values = map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		values[key] = value
	}
	return values, !strings.Contains(stderr.String(), "fatal")
}

// TestFallback_CatalogQueries ensures that each answer of a copy equals that of Postfix, or is RETRY, whatever expressions, types and
// collations its query has.
func TestFallback_CatalogQueries(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range []string{"mysql", "pgsql"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s := startCatalogSite(t, kind)
			compared, withProof := 0, 0
			for i := 0; compared < testkit.Size(40, 600); i++ {
				table := fmt.Sprint("names", i)
				if err := s.createTable(table); err != nil {
					continue
				}
				found, inferred := s.compareRandomQuery(table)
				compared += min(found, 1)
				withProof += min(found, inferred, 1)
				s.mustList("DROP TABLE " + table)
			}
			t.Logf("%d queries have found keys, and %d of them have kept the proof", compared, withProof)
			if withProof < compared/10 {
				t.Error("too few copies have inferred answers, so the comparison shows little")
			}
		})
	}
}

// TestFallback_WrappersOfMariaDB ensures that mail to existing recipients is accepted with the usual wrappers, and that the server's
// settings are heeded.
func TestFallback_WrappersOfMariaDB(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	server := sqlkit.StartMariaDB(t)
	server.Exec("ALTER DATABASE mail CHARACTER SET utf8mb4")
	server.Exec(mailSchema()...)
	server.Exec("CREATE TABLE room (address VARCHAR(99), quota BIGINT UNSIGNED, used BIGINT UNSIGNED)",
		"INSERT INTO room VALUES ('ann@example.com', 1000, 10), ('bob@example.org', 0, 10)",
		"CREATE VIEW spare AS SELECT address, quota - used AS free FROM room")
	cases := []copyCase{
		{name: "guarded subtraction", settings: "query = SELECT 1 FROM room WHERE address = '%s' AND (quota = 0 OR quota - used > 0)"},
		{name: "view that fails", isPartial: true, settings: "query = SELECT free FROM spare WHERE address = '%s' AND address LIKE 'ann%%'"},
	}
	for _, condition := range []string{
		"CONVERT(name USING utf8mb4) = '%s'",
		"CAST(name AS CHAR) COLLATE utf8mb4_unicode_ci = '%s'",
		"TRIM(TRAILING '.' FROM LOWER(name)) = TRIM('%s')",
		"IF(is_on = 1 OR takes_all = 1, name, relay_login) = '%s'",
		"CASE WHEN is_on = 1 THEN COALESCE(name, '') END = '%d'",
	} {
		cases = append(cases, copyCase{name: condition, settings: "query = SELECT id FROM zone WHERE " + condition})
	}
	compareCopies(t, "mysql", loginOf(server, "mail"), cases)

	server.Kill()
	server.Args = append(server.Args, "--sql-mode=ANSI")
	server.Args = slices.DeleteFunc(server.Args, func(arg string) bool { return strings.HasPrefix(arg, "--init-file") })
	server.Start()
	compareCopies(t, "mysql", loginOf(server, "mail"), []copyCase{
		{name: "ANSI", settings: `query = SELECT "target" FROM "box" WHERE "address" = '%u' || '@' || '%d' AND state = 1`},
	})
}

// TestFallback_MembersOutsideTheBase ensures that a changed member reaches the copy with the next round, wherever its entry is, and
// however deeply it is nested.
func TestFallback_MembersOutsideTheBase(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const suffix = "dc=example,dc=com"
	ldif := readerLDIF
	for _, unit := range []string{"groups", "nested", "people"} {
		ldif += fmt.Sprintf("dn: ou=%[1]s,%[2]s\nobjectClass: organizationalUnit\nou: %[1]s\n\n", unit, suffix)
	}
	member := "uid=ann,ou=people," + suffix
	ldif += "dn: " + member + "\nobjectClass: inetOrgPerson\nuid: ann\ncn: ann\nsn: ann\nmail: ADDRESS\n\n"
	for _, group := range []string{"a,ou=nested", "b,ou=nested", "c,ou=nested", "d,ou=nested", "e,ou=nested", "team,ou=groups"} {
		name, _, _ := strings.Cut(group, ",")
		ldif += fmt.Sprintf("dn: cn=%s,%s\nobjectClass: groupOfNames\ncn: %s\nmember: %s\n\n", group, suffix, name, member)
		member = "cn=" + group + "," + suffix
	}

	// The second server has the entries of the first, apart from the member's address.
	site := newSite(t)
	entries := copyEntries{}
	for _, address := range []string{"old@example.org", "new@example.org"} {
		server := startExampleDirectory(t, strings.Replace(ldif, "ADDRESS", address, 1))
		settings := fmt.Sprintf("server_host = %s\nversion = 3\nsearch_base = ou=groups,%s\nbind_dn = cn=reader,%[2]s\nbind_pw = %s\n"+
			"query_filter = (cn=%%s)\nresult_attribute = mail\nspecial_result_attribute = member\n", server.Address, suffix, clitest.ServerPassword)
		described := updateCopy(t, site, "ldap:"+writeSettled(t, filepath.Join(site, "groups.cf"), settings, 0o644), entries)
		if answer, err := described.Lookup(entries, []byte("team")); answer.Value != address {
			t.Errorf("the copy has %+v, %v; want %s", answer, err, address)
		}
	}
}
