package source

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSource_Definition ensures that a definition depends on what is selected, and not on how a host reaches the data.
func TestSource_Definition(t *testing.T) {
	const (
		sql    = "hosts = 127.0.0.1\nuser = a\npassword = hunter2\ndbname = mail\ndump_query = SELECT k, 'a b' FROM t WHERE server = 1\n"
		ldap   = "bind_pw = hunter2\nsearch_base = o=x\nquery_filter = (mail=%s)\n"
		remote = "url = https://mx1:7953\ntoken = a.hunter2\n"
	)
	bases := map[string]string{"mysql": sql, "pgsql": sql, "ldap": ldap, "postraft": remote}
	definition := func(kind, text string) string {
		t.Helper()
		what := "/bin/echo " + text
		if kind != kindCommand {
			what = filepath.Join(t.TempDir(), "source.cf")
			if err := os.WriteFile(what, []byte(bases[kind]+text+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		definition, err := Source{kind: kind, what: what}.Definition("t")
		if err != nil || strings.Contains(definition, "hunter2") {
			t.Fatalf("%s with %q: %q, %v", kind, text, definition, err)
		}
		return definition
	}

	for _, c := range []struct {
		kind, base    string
		equal, differ []string
	}{
		{
			kind: "mysql",
			equal: []string{"hosts = db.example.com\nuser = b\npassword = other\ntls_verify_cert = yes", "result_format = %s\nquery = any",
				"dump_query = SELECT k,  'a b'\n\tFROM t WHERE server = 1;"},
			differ: []string{"dbname = other", "result_format = %u", "domain = example.com",
				"dump_query = SELECT k, 'a b' FROM t WHERE server = 2", "dump_query = SELECT k, 'a  b' FROM t WHERE server = 1"},
		},
		{
			kind:   "pgsql",
			equal:  []string{"hosts = postgresql://b:hunter2@db/mail", "dbname = dbname=mail password=hunter2"},
			differ: []string{"hosts = postgresql://b:hunter2@db/other"},
		},
		{
			kind:   "ldap",
			equal:  []string{"server_host = ldaps://dc2\nbind_dn = cn=b\nscope = sub\nresult_attribute = maildrop"},
			differ: []string{"search_base = o=y", "query_filter = (uid=%s)", "scope = one", "leaf_result_attribute = mail"},
		},
		{kind: "postraft", equal: []string{"url = https://mx2:7953\ntoken = b.other", "table = t"}, differ: []string{"table = u"}},
		{
			kind:   "command",
			base:   "--password hunter2 API_TOKEN=hunter2 https://a:hunter2@panel/list 1",
			equal:  []string{"--password other  API_TOKEN=other https://b:other@panel/list 1"},
			differ: []string{"--password hunter2 API_TOKEN=hunter2 https://a:hunter2@panel/list 2"},
		},
	} {
		base := definition(c.kind, c.base)
		for _, text := range c.equal {
			if got := definition(c.kind, text); got != base {
				t.Errorf("%q makes a difference: %s, %s", text, base, got)
			}
		}
		for _, text := range c.differ {
			if definition(c.kind, text) == base {
				t.Errorf("%q makes no difference to %s", text, base)
			}
		}
	}
}
