package sources

import (
	"cmp"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

const (
	aliasTable = "CREATE TABLE alias (address varchar(99), goto varchar(99))"
	aliasRows  = "INSERT INTO alias VALUES ('a@example.com', 'x@y'), ('a@example.com', 'z'), ('b@sub.example.org', 'b'), " +
		"('@example.com', 'all'), ('bare', 'c')"
)

// An sqlCase has lines that are added to a file which works. By default the source must have the answers of Postfix.
type sqlCase struct {
	lines   string
	refused string // part of the source's error
	notice  string // part of the notices; empty if there must be none
	want    string // the only entry, where Postfix fails or its versions differ
}

// An sqlFile is a file that works for both Postfix and a source.
type sqlFile struct {
	*sqlkit.Database
	site, kind, dbname string
}

// common returns cases for the parameters that both mysql_table(5) and pgsql_table(5) have.
func (f sqlFile) common() []sqlCase {
	const two = "\ndump_query = SELECT 'bare', goto FROM alias WHERE address = 'a@example.com'"
	return []sqlCase{
		{lines: "hosts = unix:" + f.Dir + "/none, inet:" + f.Address},
		{lines: "user = stranger", refused: "stranger"},
		{lines: "password = wrong", refused: "password"},
		{lines: "dbname = missing", refused: "missing"},
		{lines: "idle_interval = 1\nretry_interval = 1"},
		{lines: "query =\ntable = alias\nselect_field = goto\nwhere_field = address\nadditional_conditions = AND goto <> 'z'"},
		{lines: "result_format = %u/%d/%U/%D/%S/%%"},
		{lines: "result_format = %1/%2/%s"},
		{lines: "result_format = %3"},
		{lines: "result_filter = only for LDAP"},
		{lines: "domain = Example.COM, example.org"},
		{lines: "domain = !example.com " + f.WriteFile("domains", "# ours\nexample.com, sub.example.org\n")},
		{lines: "domain = inline:{ example.com=1, Sub.example.org=1 } !example.com"},
		{lines: "domain = inline:{other=1} !example.com static:all"},
		{lines: "domain = !inline:{example.com=1} example.com sub.example.org"},
		{lines: "domain = hash:" + f.Dir + "/none\ndump_query = SELECT 'a@b', 'c'", notice: "domain", want: "a@b\tc"},
		{lines: "domain = " + f.Dir + "/none" + two, notice: "domain", want: "bare\tx@y,z"},
		{lines: "expansion_limit = 2"},
		{lines: "expansion_limit = 1\nresult_format = %d"},
		{lines: "expansion_limit = 1" + two, notice: "expansion_limit", want: "bare\tx@y,z"},
	}
}

func (f sqlFile) compare(t *testing.T, cases ...sqlCase) {
	t.Helper()
	for _, c := range cases {
		text := "hosts = " + f.Address + "\nuser = mail\npassword = " + clitest.ServerPassword + "\ndbname = " + f.dbname +
			"\nquery = SELECT goto FROM alias WHERE address = '%s' ORDER BY goto\n" + c.lines + "\n"
		path := f.WriteFile("table.cf", text)
		var duplicate source.Duplicate
		duplicate.Original = dict.Name{Type: f.kind, Map: path}
		duplicate.Path = path
		derived, err := duplicate.Derive()
		s := duplicate.Source(derived)
		if err != nil || strings.Contains(text, "dump_query") {
			s, _ = source.Parse(f.kind + ":" + f.WriteFile("table.cf", "dump_query = SELECT address, goto FROM alias\n"+text))
		}
		content, err := s.Read(t.Context(), dict.TypeHash, new(atomic.Int64), sourcesync.PostmapFinder(postcmd.Commands(f.site)))
		if c.refused != "" {
			if err == nil || !strings.Contains(strings.ReplaceAll(err.Error(), f.Dir, ""), c.refused) {
				t.Errorf("%q: error %v, want %s", c.lines, err, c.refused)
			}
			continue
		}
		var got, said strings.Builder
		if err == nil {
			if all := strings.Join(content.Notices, "\n"); (all == "") != (c.notice == "") || !strings.Contains(all, c.notice) {
				t.Errorf("%q: notices %q, want %q", c.lines, all, c.notice)
			}
			for key, value := range content.All() {
				got.WriteString(string(key) + "\t" + string(value) + "\n")
			}
		}
		want := []byte(c.want + "\n")
		if c.want == "" {
			if err := os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)); err != nil { // Postfix waits for new files
				t.Fatal(err)
			}
			postmap := exec.Command(postcmd.PostfixCommand("postmap"), "-c", f.site, "-q", "-", f.kind+":"+path)
			postmap.Stdin, postmap.Stderr = strings.NewReader("@example.com\na@example.com\nb@sub.example.org\nbare\n"), &said
			want, _ = postmap.Output()
		}
		if len(want) == 0 {
			t.Errorf("%q: Postfix finds nothing: %s", c.lines, &said)
		} else if got.String() != string(want) {
			t.Errorf("%q: %q, %v; want %q", c.lines, &got, err, want)
		}
	}
}

// TestSource_MySQLParameters ensures that each parameter of mysql_table(5) has its effect, or that the source names it.
func TestSource_MySQLParameters(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	f := sqlFile{sqlkit.StartMariaDB(t), newSite(t), "mysql", "mail"}
	f.Exec(aliasTable, aliasRows, "CREATE PROCEDURE two() BEGIN SELECT 'a', 'b'; SELECT 'c', 'd'; END",
		"CREATE PROCEDURE late() BEGIN SELECT 'a', 'b'; SELECT * FROM gone; END")
	f.compare(t, f.common()...)
	both := func(value string) string {
		return "\nquery = SELECT " + value + " FROM alias WHERE address = '%s'\ndump_query = SELECT address, " + value + " FROM alias"
	}
	f.WriteFile("more.cnf", "[mysqld]\nuser = no\n[ours]\nuser = \"mail\"\n")
	options := "option_file = " + f.WriteFile("options", "[client]\nuser = no\n!include "+f.Dir+"/more.cnf\n")
	f.compare(t, []sqlCase{
		{lines: "hosts = " + f.Address + " unix:" + f.Dir + "/sock" +
			both("(SELECT INSTR(host, ':') > 0 FROM information_schema.processlist WHERE id = CONNECTION_ID())")},
		{lines: "charset = latin1\ndump_query = SELECT 'bare', @@character_set_results", want: "bare\tlatin1"},
		{lines: "require_result_set = no"},
		{lines: "dump_query = CALL two()", notice: "several", want: "a\tb"},
		{lines: "dump_query = CALL late()", refused: "gone"},
		{lines: options},
		{lines: options + "\noption_group = ours\nuser ="},
		{lines: "option_file = " + f.Dir + "/none", refused: "option_file"},
		{lines: "tls_ciphers = HIGH", notice: "tls_ciphers"}, // the server has no TLS yet
		{lines: "tls_verify_cert = yes", refused: "TLS"},
		{lines: "user = strict", refused: "requires TLS, since the server does not offer it"},
	}...)

	f.Exec("CREATE TABLE box (id INT(4) ZEROFILL, big BIGINT(9) ZEROFILL, f FLOAT, fixed DOUBLE(9,3), y YEAR, d DECIMAL(5,2))",
		"INSERT INTO box VALUES (42, 7, 16777216, 1.5, 0, 2.5)",
		"CREATE PROCEDURE boxes() SELECT id, big FROM box")
	f.compare(t, []sqlCase{
		{lines: both("'1024' * 1048576, 1e15, 1e14, 1e-5, -1.5e-20, ROUND(1e0, 2), ~0, NULL, TRUE")},
		{lines: "query = SELECT * FROM box WHERE '%s' = 'bare'\ndump_query = SELECT 'bare', box.* FROM box"},
		{lines: "dump_query = CALL boxes()", want: "0042\t000000007"},
	}...)

	ca := testkit.NewCA(t)
	cert, key := issueCertificate(f.Server, ca)
	signer, err := os.ReadFile(ca.Issue("any", nil).CA)
	if err != nil {
		t.Fatal(err)
	}
	f.Kill()
	f.Args = append(f.Args, "--ssl-cert="+cert, "--ssl-key="+key, "--ssl-ca="+f.WriteFile("ca.pem", string(signer)))
	f.Start()
	caPath := func(ca *testkit.CA) string {
		dir := t.TempDir()
		if err := cmp.Or(os.Symlink(ca.Issue("any", nil).CA, dir+"/ca.pem"),
			exec.Command("openssl", "rehash", dir).Run()); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	cas := caPath(ca)
	encrypted := both("(SELECT variable_value <> '' FROM information_schema.session_status WHERE variable_name = 'ssl_cipher')")
	plainText := "\noption_file = " + f.WriteFile("plain", "[client]\nskip-ssl\n")
	const whetherEncrypted = "\ndump_query = SELECT 'tls', variable_value <> '' FROM information_schema.session_status " +
		"WHERE variable_name = 'ssl_cipher'"
	f.compare(t, []sqlCase{
		{lines: whetherEncrypted, want: "tls\t1"},
		{lines: "user = strict" + whetherEncrypted, want: "tls\t1"},
		{lines: plainText + whetherEncrypted, want: "tls\t0"},
		{lines: "user = strict" + plainText, refused: "requires TLS, since my.cnf disables it"},
		{lines: "tls_ciphers = HIGH" + encrypted, notice: "tls_ciphers"},
		{lines: "tls_CApath = " + cas + encrypted},
		{lines: "tls_CAfile = " + cas + "/ca.pem" + encrypted},
		{lines: "tls_cert_file = " + cert + "\ntls_key_file = " + key + encrypted},
		{lines: "tls_verify_cert = yes\ntls_CApath = " + cas + encrypted},
		{lines: "tls_verify_cert = yes\ntls_CApath = " + caPath(testkit.NewCA(t)), refused: "certificate"},
		{lines: "tls_verify_cert = no\ntls_CApath = " + caPath(testkit.NewCA(t)), refused: "certificate"},
		{lines: "option_file = " + f.WriteFile("tls", "[client]\nssl_ca = "+cas+"/ca.pem\n") + encrypted},
	}...)

	t.Run("localhost", func(t *testing.T) {
		clitest.OwnRun(t)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, dir := range []string{"/var/lib", "/etc/mysql"} {
			must(unix.Mount("tmpfs", dir, "tmpfs", 0, ""))
		}
		must(os.Mkdir("/etc/mysql/conf.d", 0o755))
		must(os.WriteFile("/etc/mysql/my.cnf", []byte("[client]\n!includedir /etc/mysql/conf.d/\n"), 0o644))
		for _, text := range []string{"[client]\nsocket = " + f.Dir + "/sock", "[client-server]\nhost=127.0.0.1\nport=" + f.Port()} {
			must(os.WriteFile("/etc/mysql/conf.d/my.cnf", []byte(text+"\n"), 0o644))
			f.compare(t, sqlCase{lines: "hosts = localhost"}, sqlCase{lines: "hosts =\noption_group =", refused: "no such file"})
		}

		// Whether Postfix reads the other files of that directory depends on its client library. The agent never does.
		must(os.WriteFile("/etc/mysql/conf.d/unread.cnf", []byte("[client]\nhost = localhost\nsocket = /run/none\n"), 0o644))
		f.compare(t, sqlCase{lines: "hosts = localhost\ndump_query = SELECT 'a', 'b'", want: "a\tb"})

		must(os.WriteFile("/etc/mysql/my.cnf", []byte("[client]\nssl-cert = /run/none\n"), 0o644))
		f.compare(t, sqlCase{lines: "dump_query = SELECT 'a', 'b'", notice: "ssl-cert", want: "a\tb"})
		must(os.Remove("/etc/mysql/my.cnf"))
		must(os.Mkdir("/var/lib/mysql", 0o755))
		must(os.Symlink(filepath.Join(f.Dir, "sock"), "/var/lib/mysql/mysql.sock"))
		f.compare(t, sqlCase{lines: "hosts = localhost\ndump_query = SELECT 'bare', 'Red Hat'", want: "bare\tRed Hat"})
	})
}

// TestSource_PgSQLParameters ensures that each parameter of pgsql_table(5) has its effect, or that the source names it.
func TestSource_PgSQLParameters(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	f := sqlFile{sqlkit.StartPostgreSQL(t), newSite(t), "pgsql", "postgres"}
	f.Exec(aliasTable, aliasRows, "CREATE DATABASE latin ENCODING LATIN1 TEMPLATE template0",
		"CREATE DATABASE ascii ENCODING SQL_ASCII TEMPLATE template0",
		"CREATE FUNCTION find(text) RETURNS SETOF text LANGUAGE sql AS 'SELECT goto FROM alias WHERE address = $1 ORDER BY 1'")
	f.compare(t, f.common()...)
	login := url.UserPassword("mail", clitest.ServerPassword).String()
	uri := "postgresql://" + login + "@" + f.Address
	hostless := "postgresql://" + login + "@/postgres?port=" + f.Port()
	const bytes = "\nquery = SELECT E'\\303\\251' WHERE 'bare' = '%s'\ndump_query = SELECT 'bare', E'\\303\\251'"
	f.compare(t, []sqlCase{
		{lines: "dbname = ascii" + bytes},
		{lines: "dbname = latin\nencoding = LATIN1" + bytes},
		{lines: "dbname = latin\ndump_query = SELECT 'bare', chr(233)", want: "bare\té"},
		{lines: "encoding = LATIN1\ndump_query = SELECT 'bare', chr(8364)", notice: "encoding", want: "bare\t€"},
		{lines: "encoding = none", refused: "encoding"},
		{lines: "dbname = dbname=postgres sslmode=disable user=other keepalives=1 gssencmode=disable"},
		{lines: "dbname = dbname=postgres sslmode=require", refused: "TLS"},
		{lines: "dbname = postgresql://other@/postgres?sslmode=disable"},
		{lines: "dbname = " + uri + "/postgres\nuser =\npassword ="},
		{lines: "hosts = unix:" + f.Dir + "\ndbname = dbname=postgres port=" + f.Port()},
		{lines: "hosts = " + uri + "/latin " + uri + "/postgres"}, // the query fails on the first
		{lines: "hosts = " + uri + "/postgres?hostaddr=127.0.0.1"},
		{lines: "hosts = " + hostless + "&host=" + f.Dir + "/none&hostaddr=127.0.0.1"},
		{lines: "hosts = " + hostless + "&host=" + f.Dir + "/a%2C" + f.Dir + "/b&hostaddr=127.0.0.1%2C127.0.0.1"},
		{lines: "hosts = unix:" + f.Dir + "/none\ndbname = dbname=postgres hostaddr=127.0.0.1 port=" + f.Port()},
		{lines: "hosts = " + uri + "/postgres?hostaddr=none", refused: "hostaddr"},
		{lines: "query =\nselect_function = find"},
		{lines: "dump_query = SET search_path = public; SELECT address, goto FROM alias"},
		{lines: "dump_query = SELECT 'a', 'b'; SELECT 'c', 'd'", notice: "several", want: "a\tb"},
	}...)
}
