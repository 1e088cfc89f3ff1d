package sources

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/proxy/postcmd"
)

// writeSettled writes a file with an old date, because Postfix waits before it uses a new one.
func writeSettled(t *testing.T, path, text string, mode os.FileMode) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	return path
}

// postmapQuery returns what Postfix answers, as "postraft get" would print it.
func postmapQuery(t *testing.T, site, key, table string) string {
	t.Helper()
	out, err := exec.Command(postcmd.PostfixCommand("postmap"), "-c", site, "-q", key, table).Output()
	if err != nil {
		t.Fatalf("postmap -q %s %s: %v", key, table, err)
	}
	return string(out)
}

// TestSource_SQLComparison ensures that a table has the values of an SQL server in Postfix's order, that only a repeatable order
// changes it, and that source check fails for missing keys, another order, and a comparison without a value.
func TestSource_SQLComparison(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, c := range []struct {
		kind, database, random string
		start                  func(testing.TB) *sqlkit.Database
		ignoresAccents         bool
	}{
		{"mysql", "mail", "RAND()", sqlkit.StartMariaDB, true},
		{"pgsql", "postgres", "random()", sqlkit.StartPostgreSQL, false},
	} {
		t.Run(c.kind, func(t *testing.T) {
			t.Parallel()
			site, server := newSite(t), c.start(t)
			server.Exec("CREATE TABLE relay (domain varchar(99), host varchar(99), priority int, active int)",
				"INSERT INTO relay VALUES ('a.example', 'backup', 2, 1), ('a.example', 'primary', 1, 1), ('b.example', 'b', 1, 2)",
				"CREATE TABLE mailbox (name varchar(99), domain varchar(99))",
				"INSERT INTO mailbox VALUES ('ann', 'a.example'), ('bob', 'b.example')")
			file := func(name, queries string) string {
				return c.kind + ":" + writeSettled(t, filepath.Join(site, name), "hosts = "+server.Address+"\nuser = mail\n"+
					"password = "+clitest.ServerPassword+"\ndbname = "+c.database+"\n"+queries+"\n", 0o600)
			}
			const query = "query = SELECT r.host FROM relay r WHERE r.domain = '%s' ORDER BY priority\n"
			const dump = "dump_query = SELECT domain, host FROM relay "
			ordered := file("ordered", query+dump+"ORDER BY priority")
			// A slow machine leaves time for only one reading to confirm an order, so the same one must not come twice by chance.
			const manyHosts = "dump_query = SELECT a.domain, CONCAT(a.host, b.host, c.host) FROM relay a, relay b, relay c "
			shuffled := file("shuffled", manyHosts+"ORDER BY "+c.random)
			n := clitest.StartAgent(t, "--source", "ordered="+ordered+" shuffled="+shuffled, "--source-interval", "1h")

			// The first sync of either table also reads the other, and must not see the swap before the manual sync does.
			n.Finds("ordered", "a.example", "primary,backup")
			kit.AwaitCaughtUp(t, n.Agent)
			server.Exec("UPDATE relay SET priority = 3 WHERE host = 'primary'")
			clitest.Has(t, n.OK("source", "sync", "ordered"), "1 changed")
			if got, want := n.OK("get", "ordered", "a.example"), postmapQuery(t, site, "a.example", ordered); got != want {
				t.Errorf("after a swap: %q, and %q in Postfix", got, want)
			}
			n.OK("source", "sync", "shuffled")
			hosts := strings.Split(strings.TrimSpace(n.OK("get", "shuffled", "b.example")), ",")
			slices.Sort(hosts)
			const wantHosts = "bbackupb bbackupbackup bbackupprimary bbb bbbackup bbprimary bprimaryb bprimarybackup bprimaryprimary"
			if got := strings.Join(hosts, " "); got != wantHosts {
				t.Errorf("the shuffled hosts are %q, want %q", got, wantHosts)
			}
			for range 6 {
				clitest.Has(t, n.OK("source", "sync", "shuffled"), "0 changed")
			}

			out := n.OK("source", "check", "--config-dir", site, file("derived", "query = SELECT host FROM relay "+
				"WHERE domain = '%s' ORDER BY 1 DESC"))
			if !strings.Contains(out, "all answers are equal") || strings.Contains(out, "ignores accents") != c.ignoresAccents {
				t.Errorf("check: %s", out)
			}
			for queries, want := range map[string]string{
				query + dump + "ORDER BY priority DESC":             "a different order",
				query + dump + "WHERE active = 1 ORDER BY priority": `"b.example": Postfix says "b", the source says nothing`,
				query + dump + "WHERE active = 0":                   "misses keys",
				"query = SELECT 'OK' FROM mailbox WHERE name = '%u' AND domain = '%d'\n" +
					"dump_query = SELECT 'ann@a.example', 'OK'": `"bob@b.example": Postfix says "OK"`,
				"query = SELECT host FROM relay WHERE domain = '%s' AND active = 0": "proves nothing",
			} {
				r := n.Run("source", "check", "--config-dir", site, file("wrong", queries))
				if r.Code != cli.ExitNotFound || !strings.Contains(r.Out, want) || strings.Contains(r.Out, "are equal") {
					t.Errorf("%s: exit %d, %s%s", queries, r.Code, r.Out, r.Err)
				}
			}
		})
	}
}

// TestAdopt_Directory ensures that adopt migrates an LDAP table with several key attributes and groups as it is, and leaves out
// one that is empty or whose copy misses keys.
func TestAdopt_Directory(t *testing.T) {
	t.Parallel()
	site := newSite(t)
	directory := startExampleDirectory(t, readerLDIF+
		"dn: cn=zoe,dc=example,dc=com\nobjectClass: inetOrgPerson\nsn: z\nmail: zoe@x\ndescription: boss@x\nuid: z2\nuid: z1\n\n"+
		"dn: cn=al,dc=example,dc=com\nobjectClass: inetOrgPerson\nsn: a\nmail: al@x\nuid: al\n\n"+
		"dn: cn=all,dc=example,dc=com\nobjectClass: groupOfNames\ndescription: all@x\n"+
		"member: cn=zoe,dc=example,dc=com\nmember: cn=al,dc=example,dc=com\n\n")
	file := func(name, settings string) string {
		return "ldap:" + writeSettled(t, filepath.Join(site, name), "server_host = ldap://"+directory.Address+"\nversion = 3\n"+
			"search_base = dc=example,dc=com\nbind_dn = cn=reader,dc=example,dc=com\nbind_pw = "+clitest.ServerPassword+"\n"+
			"result_attribute = uid\n"+settings+"\n", 0o640)
	}
	const both = "query_filter = (|(rfc822Mailbox=%s)(description=%s))\nspecial_result_attribute = member\n"
	whole, narrow, empty := file("whole", both), file("narrow", both), file("empty", "query_filter = (title=%s)")
	file("narrow.postraft", both+"dump_filter = (mail=*)\nkey_attribute = mail")
	writeSettled(t, filepath.Join(site, "main.cf"), "relocated_maps = "+whole+" "+narrow+" "+empty+"\n", 0o644)

	n := clitest.StartAgent(t)
	r := n.Run("adopt", "--config-dir", site, "--yes")
	clitest.Has(t, r.Out, "relocated_maps = proxy:raft:whole "+narrow+" "+empty, `"boss@x"`, "stays: the server returns no entries")
	if r.Code != cli.ExitNotFound {
		t.Errorf("exit %d, %s", r.Code, r.Err)
	}
	for _, key := range []string{"boss@x", "all@x"} {
		if got, want := n.OK("get", "whole", key), postmapQuery(t, site, key, whole); got != want {
			t.Errorf("%s is %q, and %q in Postfix", key, got, want)
		}
	}
}

// TestAdopt_GeneratedFile ensures that status and route name a migrated file that a program has rewritten, and that watch_file brings the
// change into the table.
func TestAdopt_GeneratedFile(t *testing.T) {
	t.Parallel()
	site := newSite(t)
	path := filepath.Join(site, "transport")
	n := clitest.StartAgent(t, "--postfix-config", site)
	n.OK("adopt", "--config-dir", site, "--yes", "--only", "transport_maps")
	if out := n.OK("status"); strings.Contains(out, path) {
		t.Errorf("before a change: %s", out)
	}

	kit.Must(t, os.Chmod(path, 0o666)) // The program is not root.
	kit.Must(t, os.WriteFile(path, []byte("x.test smtp:[y.test]\nlist.test lmtp:[y.test]\n"), 0))
	line := "the edit of " + path + " is held"
	testkit.Eventually(t, "status has "+line, func() error {
		if out := n.OK("status"); !strings.Contains(out, line) {
			return os.ErrNotExist
		}
		return nil
	})
	clitest.Has(t, n.Run("route", "team@list.test").Err, line)

	n.End(syscall.SIGTERM)
	n = clitest.StartAgentIn(t, n.Dir, "--watch-file", "transport="+path)
	n.Finds("transport", "list.test", "lmtp:[y.test]")
	// An attempt before the election leaves a warning, which the watcher clears only after the entries are visible.
	n.WarnsOfFile("")
	if out := n.OK("status"); strings.Contains(out, path) {
		t.Errorf("with watch_file: %s", out)
	}
}
