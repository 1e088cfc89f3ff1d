package postfix

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A sqlServer is a PostgreSQL of the test's own, which listens on a socket in its directory and runs as an
// unprivileged user.
type sqlServer struct {
	t       *testing.T
	bin     string
	dir     string
	account kit.Account
	cmd     *exec.Cmd
	log     bytes.Buffer
}

// needSQL leaves the test out where there is no SQL server, or no Postfix that can ask one.
func needSQL(t *testing.T) (bin string) {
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
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		missing = append(missing, "PostgreSQL")
	}
	if len(missing) > 0 {
		t.Skip("needs " + strings.Join(missing, " and "))
	}
	return filepath.Dir(found[len(found)-1])
}

func newSQLServer(t *testing.T, bin string) *sqlServer {
	t.Helper()
	dir, err := os.MkdirTemp("", "pg")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &sqlServer{t: t, bin: bin, dir: dir, account: kit.LookupAccount(t, "nobody")}
	s.account.Own(t, dir)
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := s.as("initdb", "-D", s.data(), "-N", "-A", "trust", "--locale=C", "-E", "UTF8", "-U", "mail")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	t.Cleanup(func() {
		if s.cmd != nil {
			s.stop()
		}
	})
	s.start()
	return s
}

func (s *sqlServer) data() string { return filepath.Join(s.dir, "data") }

// as is one of its programs, run as its user.
func (s *sqlServer) as(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.bin, name), args...)
	cmd.Dir = s.dir
	cmd.SysProcAttr = s.account.ProcessAttributes()
	return cmd
}

func (s *sqlServer) start() {
	s.t.Helper()
	s.cmd = s.as("postgres", "-D", s.data(), "-k", s.dir, "-c", "listen_addresses=", "-c", "fsync=off", "-c",
		"shared_buffers=1MB", "-c", "max_connections=10", "-c", "dynamic_shared_memory_type=mmap")
	s.cmd.Stdout, s.cmd.Stderr = &s.log, &s.log
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	testkit.Eventually(s.t, "the SQL server", func() error {
		out, err := s.as("psql", "-h", s.dir, "-U", "mail", "-c", "SELECT 1", "postgres").CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// stop ends it at once, whoever is connected.
func (s *sqlServer) stop() {
	s.t.Helper()
	s.cmd.Process.Signal(syscall.SIGINT)
	s.cmd.Wait()
	s.cmd = nil
}

func (s *sqlServer) run(statements string) {
	s.t.Helper()
	if out, err := s.as("psql", "-h", s.dir, "-U", "mail", "-v", "ON_ERROR_STOP=1", "-c", statements,
		"postgres").CombinedOutput(); err != nil {
		s.t.Fatalf("psql: %v: %s", err, out)
	}
}

// TestPassthrough ensures that all tables but raft's are answered by the stock proxymap(8), behind the front end and behind
// the agent's own sockets; that Postfix can put them together with raft tables; that an SQL server that is down means "try
// again later"; and that a table whose file is another one is asked again.
func TestPassthrough(t *testing.T) {
	t.Parallel()
	bin := needSQL(t)
	n := newAgent(t)
	p := newPostfix(t, n.Path("run"), 25)
	write := func(name, text string) string {
		path := filepath.Join(p.Dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	server := newSQLServer(t, bin)
	server.run("CREATE TABLE t (k text PRIMARY KEY, v text); INSERT INTO t VALUES ('a', 'from pgsql'), ('two', 'b')")
	pgsql := "pgsql:" + write("pgsql.cf", "hosts = unix:"+server.dir+
		"\nuser = mail\ndbname = postgres\nquery = SELECT v FROM t WHERE k = '%s'\n")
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

	server.stop()
	answers(pgsql, "a", kit.StatusRetry, "")
	answers(sqlite, "a", kit.StatusOK, "from sqlite")
	server.start()
	p.Control("reload") // Postfix itself leaves a server that has failed alone for a minute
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
