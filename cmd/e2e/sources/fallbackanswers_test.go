package sources

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/fallback"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

// A copyCase is the query of one table, and what its fallback copy must achieve.
type copyCase struct {
	name     string
	settings string

	// isPartial says that the copy may have no answer for ordinary keys. Each answer that it has must still be right.
	isPartial bool
}

// copyEntries holds a fallback copy as its raft table would.
type copyEntries map[string]string

func (e copyEntries) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	text, found := e[string(key)]
	return []byte(text), found, nil
}

func (e copyEntries) Get(key []byte) (value []byte, found bool) {
	text, found := e[string(key)]
	return []byte(text), found
}

func (e copyEntries) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(e)) {
			if !yield([]byte(key), []byte(e[key])) {
				return
			}
		}
	}
}

// apply makes the edits of an update, which may be nil.
func (e copyEntries) apply(update *source.FallbackUpdate) {
	if update == nil {
		return
	}
	if update.StartsAfresh {
		clear(e)
	}
	maps.Copy(e, update.Edits)
	maps.DeleteFunc(e, func(_, value string) bool { return value == "" })
}

// fillCopy reads the fallback copy of a table until it is finished.
func fillCopy(t *testing.T, site, table string) (fallback.Copy, copyEntries) {
	t.Helper()
	entries := copyEntries{}
	return updateCopy(t, site, table, entries), entries
}

// updateCopy is like fillCopy, but continues with the entries of an earlier reader.
func updateCopy(t *testing.T, site, table string, entries copyEntries) fallback.Copy {
	t.Helper()
	from, err := source.Parse("fallback:" + table)
	kit.Must(t, err)
	described, err := from.FallbackCopy("copy")
	kit.Must(t, err)

	var reader source.Reader
	for {
		result := reader.Read(t.Context(), source.Round{
			Tables: []source.RoundTable{{Source: from, Stored: entries}},
			Find:   sourcesync.PostmapFinder(postcmd.Commands(site)),

			PostfixVersion: func() string { return kit.PostfixVersion(t) },
		})
		outcome := result.Outcomes[0]
		kit.Must(t, outcome.Err)
		entries.apply(outcome.Update)
		if outcome.Update.IsFinished {
			return described
		}
	}
}

// testKeys returns ordinary keys, most of which no copy has asked for, and a few that a collation may treat specially.
func testKeys(random *rand.Rand) (ordinary, irregular []string) {
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	for range 700 {
		local := pick("ann", "bob", "cy.li", "off", "o'hara", "jose", "sales", "sales-eu", "postmaster", "a.nn", "a_n", "nobody", "x=y", "")
		if local != "" {
			local += pick("", "", "", "+tag", "+a+b", "-request")
		}
		domain := pick("example.com", "example.org", "twin.example", "all.example", "off.example", "sub.example.com", "far.test", "")
		if domain != "" {
			ordinary = append(ordinary, domain, "."+domain, local+"@"+domain)
		} else if local != "" {
			ordinary = append(ordinary, local, local+"@")
		}
	}
	// Postfix quotes the null sender when it looks for a relay host.
	ordinary = append(ordinary, "*", "<>", `"<>"`, "192.0.2.7", "ann+@example.com", "+4930@far.test", "+4930@example.org", "+@all.example",
		"jörg@example.com", "jörg+tag@twin.example", "jörg@example.org", "jörg@all.example", "иван@far.test")
	slices.Sort(ordinary)
	irregular = []string{"josé@example.com", "josè@example.com", "ánn@example.com", "ánn+x@twin.example", "ann@exämple.com", "x@áll.example",
		"info@bücher.test", "%@example.com"}
	return slices.Compact(ordinary), irregular
}

// askPostmap returns the values that Postfix finds for some keys.
func askPostmap(t *testing.T, site, table string, keys []string) map[string]string {
	t.Helper()
	cmd := exec.Command(kit.PostfixCommand("postmap"), "-c", site, "-q", "-", table)
	cmd.Stdin = strings.NewReader(strings.Join(keys, "\n") + "\n")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, _ := cmd.Output() // The exit code is 1 if no key is found.
	if strings.Contains(stderr.String(), "fatal") {
		t.Fatalf("postmap %s: %s", table, stderr.String())
	}
	values := map[string]string{}
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		values[key] = value
	}
	return values
}

// compareCopies ensures for each case that the copy's answer is that of Postfix, or none.
func compareCopies(t *testing.T, kind, login string, cases []copyCase) {
	site := newSite(t)
	ordinary, irregular := testKeys(rand.New(rand.NewPCG(88, 1)))
	keys := slices.Concat(ordinary, irregular)
	for i, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			table := kind + ":" + writeSettled(t, filepath.Join(site, fmt.Sprint(i, ".cf")), login+c.settings+"\n", 0o644)
			described, entries := fillCopy(t, site, table)
			values := askPostmap(t, site, table, keys)

			for _, key := range keys {
				value, found := values[key]
				answer, err := described.Lookup(entries, dict.Fold([]byte(key)))
				if err == nil && answer != (fallback.Answer{Found: found, Value: value}) {
					t.Errorf("%s: the copy has %+v, Postfix gets %q", key, answer, value)
				}
				if err != nil && !c.isPartial && slices.Contains(ordinary, key) {
					t.Fatalf("%s has no answer: %+v", key, described.State(entries))
				}
			}
			if len(values) == 0 && !strings.HasPrefix(c.name, "empty") {
				t.Error("Postfix finds no key, so the comparison shows nothing")
			}
			for key, value := range entries {
				if strings.Contains(key+value, "hunter2") {
					t.Errorf("the copy has a password: %s %s", key, value)
				}
			}
		})
	}
}

// mailSchema has mailboxes in two layouts: by address, and by a local part with the ID of a domain.
func mailSchema() []string {
	return []string{
		"CREATE TABLE zone (id INT, name VARCHAR(99), is_on INT, takes_all INT, relay_login VARCHAR(99), relay_pass VARCHAR(99))",
		"INSERT INTO zone VALUES (1, 'example.com', 1, 0, 'me', 'hunter2'), (2, 'example.org', 1, 0, NULL, NULL), " +
			"(3, 'all.example', 1, 1, NULL, NULL), (4, 'off.example', 0, 0, NULL, NULL)",
		"CREATE TABLE twin (name VARCHAR(99), base VARCHAR(99))",
		"INSERT INTO twin VALUES ('twin.example', 'example.com')",
		"CREATE TABLE box (address VARCHAR(99), target VARCHAR(99), state INT)",
		"INSERT INTO box VALUES ('ann@example.com', 'ann@store.test', 1), ('ann@example.com', 'copy@store.test', 2), " +
			"('bob@example.org', 'bob@store.test', 1), ('off@example.com', 'off@store.test', 0), ('o''hara@example.com', 'oh@store.test', 1), " +
			"('josé@example.com', 'jose@store.test', 1), ('@example.org', 'rest@store.test', 1), ('ann+tag@example.com', 'tag@store.test', 1)",
		"CREATE TABLE person (login VARCHAR(99), zone_id INT)",
		"INSERT INTO person VALUES ('ann', 1), ('cy.li', 2), ('sales', 4)",
		"CREATE TABLE glob (pattern VARCHAR(99), is_on INT)",
		"INSERT INTO glob VALUES ('sales-%@example.com', 1)",
		"CREATE TABLE vacant (name VARCHAR(99), hop VARCHAR(99))",
		"CREATE VIEW joined AS SELECT CONCAT(login, '@', name) AS mail FROM person JOIN zone ON id = zone_id",
	}
}

// commonSQLCases are valid on both kinds of servers.
func commonSQLCases() []copyCase {
	return []copyCase{
		{name: "several rows", settings: "query = SELECT target FROM box WHERE address = '%s' AND (state = 1 OR state = 2) ORDER BY state"},
		{name: "union", settings: "query = (SELECT name FROM zone WHERE name = '%s' LIMIT 1) UNION (SELECT base FROM twin WHERE name = '%s')"},
		{name: "alias domain", settings: "query = SELECT MIN(target) FROM box, twin WHERE name = '%d' AND address = CONCAT('%u', '@', base)"},
		{name: "catch-all", settings: "query = SELECT target FROM box WHERE address = '@%d' AND '%u' NOT LIKE '%%+%%'"},
		{name: "key in the result", settings: "query = SELECT CONCAT('%u', '@store.', name) FROM zone WHERE name = '%d' AND takes_all = 1"},
		{name: "linked by ID", settings: "query = SELECT '%d/%u/' FROM person p JOIN zone z ON z.id = p.zone_id " +
			"WHERE p.login = '%u' AND z.name = '%d' AND z.is_on = 1"},
		{name: "constant", settings: "query = SELECT 'root' FROM zone WHERE name = '%d' AND '%u' IN ('postmaster', 'abuse')"},
		{name: "domain list", settings: "query = SELECT login FROM person WHERE login = '%u'\ndomain = example.com, twin.example"},
		{name: "result format", settings: "query = SELECT target FROM box WHERE address = '%s' AND state = 1\nresult_format = %u@%D"},
		{name: "view", settings: "query = SELECT 1 FROM joined WHERE mail = '%s'"},
		{name: "subselect", settings: "query = SELECT CASE WHEN '%d' IN (SELECT name FROM zone WHERE takes_all = 1) THEN '%s' " +
			"ELSE (SELECT target FROM box WHERE address = '%s' AND state = 1) END"},
		{name: "empty", settings: "query = SELECT hop FROM vacant WHERE name = '%s'"},
		{name: "empty patterns", settings: "query = SELECT 1 FROM glob WHERE '%s' LIKE pattern AND is_on = 0"},
		{name: "obsolete form", settings: "table = zone\nselect_field = id\nwhere_field = name\nadditional_conditions = AND is_on = 1"},

		{name: "domain table", isPartial: true, settings: "query = SELECT login FROM person WHERE login = '%u'\ndomain = inline:{far.test=1}"},
		{name: "patterns", isPartial: true, settings: "query = SELECT 1 FROM glob WHERE '%s' LIKE pattern"},
		{name: "key as pattern", isPartial: true, settings: "query = SELECT MIN(target) FROM box WHERE address LIKE '%s'"},
		{name: "without dots", isPartial: true, settings: "query = SELECT login FROM person WHERE login = REPLACE('%u', '.', '')"},
		{name: "suffix", isPartial: true, settings: "query = SELECT login FROM person WHERE CONCAT(login, '-request') = '%u'"},
		{name: "parent domain", isPartial: true, settings: "query = SELECT id FROM zone WHERE name = '%2.%1'"},
		{name: "changed key in the result", isPartial: true, settings: "query = SELECT UPPER('%u') FROM zone WHERE name = '%d'"},
		{name: "function", isPartial: true, settings: "query = SELECT hidden('%s')"},
		{name: "passwords", isPartial: true, settings: "query = SELECT CONCAT(relay_login, ':', relay_pass) FROM zone WHERE name = '%d'"},
	}
}

// TestFallback_OnlyNamedTables ensures that a copy has nothing from a table that only shares its name with a column of the query, or with
// a table in another schema. compareCopies looks for the text hunter2.
func TestFallback_OnlyNamedTables(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	statements := append(mailSchema(),
		"CREATE SCHEMA other",
		"CREATE TABLE other.partner (name VARCHAR(99))",
		"INSERT INTO other.partner VALUES ('example.com')")
	for _, private := range []string{"target", "partner", "other.box"} {
		statements = append(statements,
			"CREATE TABLE "+private+" (address VARCHAR(99), name VARCHAR(99))",
			"INSERT INTO "+private+" VALUES ('hunter2@example.com', 'hunter2.example')")
	}
	cases := []copyCase{
		{name: "column", settings: "query = SELECT MIN(target) FROM box WHERE address = '%s'"},
		{name: "schema", settings: "query = SELECT MIN(target) FROM box, other.partner WHERE address = '%s' AND name = '%d'"},
		{name: "not understood", isPartial: true, settings: "query = SELECT MIN(target) /*! /* */ */ FROM box WHERE address = '%s'"},
	}

	postgres := sqlkit.StartPostgreSQL(t)
	postgres.Exec(statements...)
	compareCopies(t, "pgsql", loginOf(postgres, "postgres"), cases)

	mariadb := sqlkit.StartMariaDB(t)
	mariadb.Exec("ALTER DATABASE mail CHARACTER SET utf8mb4")
	mariadb.Exec(statements...)
	compareCopies(t, "mysql", loginOf(mariadb, "mail"), cases)
}

func loginOf(server *sqlkit.Database, database string) string {
	return "hosts = " + server.Address + "\nuser = mail\npassword = " + clitest.ServerPassword + "\ndbname = " + database + "\n"
}

func TestFallback_AnswersOfMariaDB(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	server := sqlkit.StartMariaDB(t)
	server.Exec("ALTER DATABASE mail CHARACTER SET utf8mb4")
	server.Exec(mailSchema()...)
	server.Exec("CREATE FUNCTION hidden(k TEXT) RETURNS TEXT RETURN (SELECT MIN(target) FROM box WHERE address = k)")
	compareCopies(t, "mysql", loginOf(server, "mail"), append(commonSQLCases(),
		copyCase{name: "both quotes", settings: `query = SELECT CONCAT('%u', '/', state) FROM box WHERE address = "%s" AND state = 1`},
		copyCase{name: "extension", settings: "query = SELECT target FROM mail.`box` " +
			"WHERE address = CONCAT(SUBSTRING_INDEX('%u', '+', 1), '@%d') AND state = 1"},
		copyCase{name: "regexp", isPartial: true, settings: "query = SELECT id FROM zone WHERE '%s' REGEXP name ORDER BY id"}))
}

func TestFallback_AnswersOfPostgreSQL(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	server := sqlkit.StartPostgreSQL(t)
	server.Exec(mailSchema()...)
	server.Exec("CREATE FUNCTION hidden(k TEXT) RETURNS TEXT LANGUAGE sql AS 'SELECT MIN(target) FROM box WHERE address = k'")
	compareCopies(t, "pgsql", loginOf(server, "postgres"), append(commonSQLCases(),
		copyCase{name: "extension", settings: `query = SELECT target FROM public."box" ` +
			"WHERE address = split_part('%u', '+', 1) || '@' || '%d' AND state = 1"},
		copyCase{name: "regexp", isPartial: true, settings: "query = SELECT id FROM zone WHERE '%s' ~ name ORDER BY id"}))
}

func TestFallback_AnswersOfOpenLDAP(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	ldif := readerLDIF
	for _, domain := range []string{"example.com", "example.org"} {
		ldif += fmt.Sprintf("dn: o=%[1]s,dc=example,dc=com\nobjectClass: organization\no: %[1]s\n\n", domain)
	}
	for _, address := range []string{"ann@example.com", "o'hara@example.com", "bob@example.org", "cy.li@example.org"} {
		local, domain, _ := strings.Cut(address, "@")
		ldif += fmt.Sprintf("dn: uid=%[1]s,o=%[2]s,dc=example,dc=com\nobjectClass: inetOrgPerson\nuid: %[1]s\ncn: %[1]s\nsn: %[1]s\n"+
			"mail: %[3]s\ndescription: smtp:%[1]s@twin.example\n\n", local, domain, address)
	}
	ldif += "dn: cn=sales@example.com,dc=example,dc=com\nobjectClass: groupOfNames\ncn: sales@example.com\n" +
		"member: uid=ann,o=example.com,dc=example,dc=com\nmember: uid=bob,o=example.org,dc=example,dc=com\n\n"
	server := startExampleDirectory(t, ldif)

	login := "server_host = " + server.Address + "\nversion = 3\nsearch_base = dc=example,dc=com\nbind_dn = cn=reader,dc=example,dc=com\n" +
		"bind_pw = " + clitest.ServerPassword + "\nresult_attribute = mail\n"
	compareCopies(t, "ldap", login, []copyCase{
		{name: "prefix", settings: "query_filter = (&(objectClass=person)(|(mail=%s)(description=smtp:%s)))"},
		{name: "domain of addresses", settings: "query_filter = (mail=*@%s)"},
		{name: "base with the domain", settings: "query_filter = (uid=%u)\nsearch_base = o=%d,dc=example,dc=com"},
		{name: "domain list", settings: "query_filter = (uid=%u)\ndomain = example.com twin.example"},
		{name: "group", settings: "query_filter = (cn=%s)\nspecial_result_attribute = member"},
		{name: "synonym", settings: "query_filter = (rfc822Mailbox=%s)\nresult_format = %u, %s"},
		{name: "empty", settings: "query_filter = (title=%s)"},
		{name: "substring", isPartial: true, settings: "query_filter = (mail=%u*)"},
	})
}
