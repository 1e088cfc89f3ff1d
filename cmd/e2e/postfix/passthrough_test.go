package postfix

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest/servertest"
)

// needSQL skips the test unless Postfix can query SQL tables.
func needSQL(t *testing.T) {
	t.Helper()
	kit.NeedPostfix(t)
	var missing []string
	types, _ := kit.Command(t, "", kit.PostfixCommand("postconf"), "-m")
	for _, typ := range []string{"lmdb", "sqlite", "pgsql"} {
		if !slices.Contains(strings.Fields(types), typ) {
			missing = append(missing, "Postfix's "+typ)
		}
	}
	if _, err := exec.LookPath("sqlite3"); err != nil {
		missing = append(missing, "sqlite3")
	}
	if len(missing) > 0 {
		t.Skip("needs " + strings.Join(missing, " and "))
	}
}

// pgsqlTableFile returns Postfix's file for the table t, whose columns are k and v. It names the socket of the server.
func pgsqlTableFile(server *sqlkit.Database) string {
	return "hosts = unix:" + server.Dir + "\n" +
		"user = mail\n" +
		"password = " + servertest.Password + "\n" +
		"dbname = postgres\n" +
		"query = SELECT v FROM t WHERE k = '%s'\n"
}

// TestPassthrough ensures that all tables but raft's are answered by the stock proxymap(8), behind the front end and behind
// the agent's own sockets; that Postfix can put them together with raft tables; that an SQL server that is down means "try
// again later"; and that a table whose file is another one is asked again.
func TestPassthrough(t *testing.T) {
	t.Parallel()
	needSQL(t)
	server := sqlkit.StartPostgreSQL(t)
	n := newAgent(t)
	p := newPostfix(t, n.Path("run"), 25)
	write := func(name, text string) string {
		path := filepath.Join(p.Dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	server.Exec("CREATE TABLE t (k text PRIMARY KEY, v text); INSERT INTO t VALUES ('a', 'from pgsql'), ('two', 'b')")
	pgsql := "pgsql:" + write("pgsql.cf", pgsqlTableFile(server))
	database := filepath.Join(p.Dir, "sqlite.db")
	if out, status := kit.Command(t, "", "sqlite3", database,
		"CREATE TABLE t (k, v); INSERT INTO t VALUES ('a', 'from sqlite')"); status != 0 {
		t.Fatalf("sqlite3: %s", out)
	}
	sqlite := "sqlite:" + write("sqlite.cf", "dbpath = "+database+"\nquery = SELECT v FROM t WHERE k = '%s'\n")
	lmdb, hash := "lmdb:"+write("lmdb", "a from lmdb\n"), "hash:"+write("hash", "a from hash\n")
	p.configure()
	postmap := func(tables ...string) {
		t.Helper()
		if out, status := kit.Command(t, "", kit.PostfixCommand("postmap"),
			append([]string{"-c", p.Config()}, tables...)...); status != 0 {
			t.Fatalf("postmap: %s", out)
		}
	}
	postmap(lmdb, hash)
	tables := []string{lmdb, hash, sqlite, pgsql}
	p.settings["proxy_read_maps"] = "{ proxy:" + strings.Join(tables, " }, { proxy:") +
		" }, $virtual_alias_maps, $relay_recipient_maps, $smtpd_sender_restrictions, $relocated_maps, $local_recipient_maps"
	p.start()
	n.Args = append(n.Args, "--postfix-config", p.Config(), "--proxymap-socket", n.Socket("proxymap"), "--passthrough-read",
		filepath.Join(p.Dir, "q/private/proxymap-local"))
	n.Start()
	n.AwaitReady(1)
	n.Must("a one\nk two\nstray nothing\n", "table", "import", "virtual", "-")

	direct, front := kit.NewStockProxymap(t, n.Socket("proxymap")), p.Proxymap("proxymap")
	defer direct.Close()
	defer front.Close()
	answers := func(table, key, wantStatus, wantValue string) {
		t.Helper()
		for name, c := range map[string]*kit.Proxymap{"direct": direct, "front end": front} {
			testkit.Eventually(t, name+": "+table+" "+key, func() error {
				status, value, err := c.Lookup(table, key)
				if err != nil || status != wantStatus || value != wantValue {
					return fmt.Errorf("status %s, value %q, %v; want %s, %q", status, value, err, wantStatus, wantValue)
				}
				return nil
			})
		}
	}
	for _, table := range []string{lmdb, hash, sqlite, pgsql} {
		typ, _, _ := strings.Cut(table, ":")
		if out, status := p.postmap("-q", "a", table); out != "from "+typ+"\n" || status != 0 {
			t.Errorf("postmap -q a %s: %q, exit status %d", table, out, status)
		}
		answers(table, "a", kit.StatusOK, "from "+typ)
		answers(table, "nobody", kit.StatusNoKey, "")
	}
	// Postfix itself puts tables together.
	together := func(table, key, want string, wantStatus int) {
		t.Helper()
		if out, status := kit.Command(t, "", kit.PostfixCommand("postmap"), "-c", p.Config(), "-q", key, table); out != want ||
			status != wantStatus {
			t.Errorf("postmap -q %s %s: %q, exit status %d", key, table, out, status)
		}
	}
	together("unionmap:{proxy:raft:virtual,proxy:"+lmdb+"}", "a", "one,from lmdb\n", 0)
	together("pipemap:{proxy:raft:virtual,proxy:"+pgsql+"}", "k", "b\n", 0)
	together("pipemap:{proxy:raft:virtual,proxy:"+pgsql+"}", "stray", "", 1)

	server.Stop(syscall.SIGINT) // This is a fast shutdown, which ends all sessions.
	answers(pgsql, "a", kit.StatusRetry, "")
	answers(sqlite, "a", kit.StatusOK, "from sqlite")
	server.Start()
	p.Reload() // Postfix itself leaves a server that has failed alone for a minute
	answers(pgsql, "a", kit.StatusOK, "from pgsql")
	p.quiet("panic:", "throttling")

	// The stock service looks for another file only when a connection comes.
	answers(hash, "a", kit.StatusOK, "from hash") // of whichever process answers now
	next := write("next", "a from the new hash\n")
	postmap("hash:" + next)
	if err := os.Rename(next+".db", strings.TrimPrefix(hash, "hash:")+".db"); err != nil {
		t.Fatal(err)
	}
	answers(hash, "a", kit.StatusOK, "from the new hash")
}
