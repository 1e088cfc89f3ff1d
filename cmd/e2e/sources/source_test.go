package sources

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
)

// readerLDIF has the user who reads an LDAP server.
var readerLDIF = "dn: dc=example,dc=com\nobjectClass: domain\ndc: example\n\n" +
	"dn: cn=reader,dc=example,dc=com\nobjectClass: person\ncn: reader\nsn: reader\nuserPassword:: " +
	base64.StdEncoding.EncodeToString([]byte(clitest.ServerPassword)) + "\n\n"

// TestSource_MariaDB ensures that a table follows a server, and that nothing is written while nothing changes there. A server
// that is down, is empty by mistake or refuses the password takes no entry away.
func TestSource_MariaDB(t *testing.T) {
	t.Parallel()
	rows := testkit.Size(2000, 100_000)
	lastKey, lastValue := fmt.Sprintf("user%06d@example.com", rows), fmt.Sprintf("box%d@example.org", rows)
	server := sqlkit.StartMariaDB(t)
	server.Exec("CREATE TABLE alias (address VARCHAR(99), goto TEXT, active INT, KEY (address))",
		"INSERT INTO alias SELECT CONCAT('User', LPAD(seq, 6, '0'), '@example.com'), "+
			"CONCAT('box', seq, '@example.org'), 1 FROM "+mariaDBSequence(rows),
		"INSERT INTO alias VALUES ('two@example.com', 'b@example.org', 1), "+
			"('Two@example.com', 'a@example.org', 1), ('off@example.com', 'x', 0)")
	settings := "hosts = inet:" + server.Address + "\nuser = mail\npassword = " + clitest.ServerPassword + "\ndbname = mail\n" +
		"dump_query = SELECT address, goto\n  FROM alias WHERE active = 1\n"
	file := server.WriteFile("mysql.cf", settings)
	n := clitest.StartAgent(t, "--source", "virtual=mysql:"+file, "--source-interval", "9s virtual=1s")
	n.Finds("virtual", lastKey, lastValue)
	n.Finds("virtual", "two@example.com", "b@example.org,a@example.org")
	n.Finds("virtual", "off@example.com", "")

	type state struct {
		Read    string
		Entries int
	}
	read := func() (s state, index any) {
		t.Helper()
		var list []state
		n.Document(&list, "source", "list")
		return list[0], n.Object("status")["last_log_index"]
	}
	// On a slow disk the node itself writes to the log now and then, so one reading without a write is the proof.
	before, index := read()
	testkit.Eventually(t, "it is read again, and nothing is written", func() error {
		now, at := read()
		if now.Read == before.Read || now.Entries != rows+1 {
			return fmt.Errorf("%+v", now)
		}
		if at != index {
			err := fmt.Errorf("the log has grown from %v to %v", index, at)
			before, index = now, at
			return err
		}
		return nil
	})

	server.Exec("UPDATE alias SET goto = 'new@example.org' WHERE address = 'user000001@example.com'",
		"DELETE FROM alias WHERE address = 'user000002@example.com'",
		"INSERT INTO alias VALUES ('added@example.com', 'x@example.org', 1)")
	n.Finds("virtual", "user000001@example.com", "new@example.org")
	n.Finds("virtual", "user000002@example.com", "")
	n.Finds("virtual", "added@example.com", "x@example.org")
	if out := n.OK("history", "virtual", "added@example.com"); !strings.Contains(out, "  source ") {
		t.Errorf("history: %s", out)
	}

	n.Fails(cli.ExitUsage, []string{"virtual is synchronized from mysql:" + file, "--force"}, "put", "virtual", "k", "v")
	n.Fails(cli.ExitUsage, []string{"virtual is synchronized from mysql:" + file, "--force"}, "delete", "virtual", "two@example.com")
	n.OK("delete", "virtual", "two@example.com", "--force")
	n.Finds("virtual", "two@example.com", "b@example.org,a@example.org")

	unharmed := func(entries int) {
		t.Helper()
		n.Warns()
		if now, _ := read(); now.Entries != entries {
			t.Errorf("it has %d entries, not %d", now.Entries, entries)
		}
	}
	server.Exec("CREATE TABLE few LIKE alias", "RENAME TABLE alias TO full, few TO alias")
	all, removed := fmt.Sprintf("%d of %[1]d entries", rows+1), fmt.Sprint(rows+1, " removed")
	n.Warns(all, "postraft source sync virtual --force")
	n.Fails(cli.ExitData, []string{all}, "source", "sync", "virtual")
	if r := n.Run("source", "sync", "virtual", "--dry-run"); !strings.Contains(r.Out, removed) ||
		!strings.Contains(r.Err, "refused") {
		t.Errorf("dry run: %+v", r)
	}
	n.Finds("virtual", "user000001@example.com", "new@example.org")
	server.Exec("INSERT INTO alias VALUES ('few@example.com', 'x@example.org', 1)")
	if out := n.OK("source", "sync", "virtual", "--force"); out != "virtual: 1 added, 0 changed, "+removed+", 0 unchanged\n" {
		t.Errorf("sync: %s", out)
	}
	unharmed(1)

	server.Kill()
	n.Warns("table virtual is not synchronized from mysql:" + file + ", since 2")
	n.Finds("virtual", "few@example.com", "x@example.org")
	server.Start()
	unharmed(1)
	server.WriteFile("mysql.cf", strings.Replace(settings, "se'", "wrong", 1))
	n.Warns("Access denied")
	server.WriteFile("mysql.cf", settings)
	unharmed(1)
}

// TestSource_Kinds ensures that tables follow PostgreSQL, LDAP servers that return pages, and commands.
func TestSource_Kinds(t *testing.T) {
	t.Parallel()
	pg := sqlkit.StartPostgreSQL(t)
	pg.Exec("CREATE TABLE mailbox (username text, active bool)",
		"INSERT INTO mailbox VALUES ('Info@example.com', true), ('off', false)")
	host, port, _ := net.SplitHostPort(pg.Address)
	pgsql := pg.WriteFile("pgsql.cf", "hosts = "+host+":"+port+"\nuser = mail\npassword = "+clitest.ServerPassword+"\ndbname = postgres\n"+
		"result_format = virtual:[%d]\ndump_query = SELECT username, username FROM mailbox WHERE active\n")

	var ldif strings.Builder
	ldif.WriteString(readerLDIF)
	users := testkit.Size(1100, 2500) // more than the server returns at a time
	for i := range users {
		fmt.Fprintf(&ldif, "dn: cn=u%d,dc=example,dc=com\nobjectClass: user\ninstanceType: 4\nnTSecurityDescriptor: x\n"+
			"objectCategory: dc=example,dc=com\ncn: u%[1]d\nsn: u\nmail: u%[1]d@example.com\nproxyAddresses: SMTP:U%[1]d@example.com\n"+
			"proxyAddresses: smtp:alias%[1]d@example.com\nproxyAddresses: X400:c=us\n\n", i)
	}
	directory := startExampleDirectory(t, ldif.String())
	ldap := directory.WriteFile("ldap.cf", "server_host = ldap://"+directory.Address+"\nversion = 3\nsearch_base = dc=example,dc=com\n"+
		"bind_dn = cn=reader,dc=example,dc=com\nbind_pw = "+clitest.ServerPassword+"\nquery_filter = (proxyAddresses=smtp:%s)\n"+
		"dump_filter = (proxyAddresses=*)\nkey_attribute = proxyAddresses\nkey_prefix = smtp:\nresult_attribute = mail\n")

	rules := filepath.Join(pg.Dir, "rules")
	script := func(text string) {
		t.Helper()
		if err := os.WriteFile(rules, []byte("#!/bin/sh\n"+text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script(`echo "192.0.2.0/24 $1"`)
	n := clitest.StartAgent(t, "--source", "boxes=pgsql:"+pgsql+" users=ldap:"+ldap,
		"--source", "{ cidr:clients = command:"+rules+" REJECT }",
		"--source-interval", "1s")
	n.Finds("boxes", "info@example.com", "virtual:[example.com]")
	n.Finds("boxes", "off", "")
	last := fmt.Sprintf("u%d@example.com", users-1)
	n.Finds("users", last, last)
	n.Finds("users", "alias0@example.com", "u0@example.com")
	n.Finds("clients", "192.0.2.1", "REJECT")
	if out := n.OK("source", "sync", "users"); out != fmt.Sprintf("users: 0 added, 0 changed, 0 removed, %d unchanged\n", 2*users) {
		t.Errorf("sync: %s", out)
	}
	n.Warns()
	if out := n.OK("source", "list"); strings.Contains(out, "REJECT") || strings.Count(out, "  follows\n") != 3 {
		t.Errorf("list: %s", out)
	}

	script("echo '192.0.2.0/24 OK'; echo 'no disk' >&2; exit 3")
	n.Warns("table clients is not synchronized from command:"+rules, "exit status 3: no disk")
	n.Finds("clients", "192.0.2.1", "REJECT")
	script("echo 192.0.2.0/24")
	n.Warns("table clients is not synchronized", "line 1")
	script("echo '192.0.2.0/24 OK'")
	n.Finds("clients", "192.0.2.1", "OK")
	pg.Kill()
	directory.Kill()
	n.Warns("table boxes is not synchronized from pgsql:" + pgsql)
	n.Warns("table users is not synchronized from ldap:" + ldap)
	n.Finds("boxes", "info@example.com", "virtual:[example.com]")
}

// TestSource_Relays ensures that a change on the server shows on every relay, and that all relays continue to
// answer Postfix with the last complete sync while the server has no space for its temporary files, or is down.
func TestSource_Relays(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	rows := testkit.Size("2500", "20000") // too many to sort in 64 kB
	last := "user" + rows + "@example.com"
	pg := sqlkit.StartPostgreSQL(t)
	pg.Exec("CREATE TABLE alias (address text, goto text)",
		"INSERT INTO alias SELECT 'user' || n || '@example.com', '0' FROM generate_series(1, "+rows+") n")
	file := pg.WriteFile("pgsql.cf", "hosts = "+pg.Address+"\nuser = mail\npassword = "+clitest.ServerPassword+"\ndbname = postgres\n"+
		"dump_query = SELECT address, goto FROM alias UNION ALL (SELECT '.' || address, goto FROM alias ORDER BY goto, address)\n")
	const interval = 2 * time.Second
	secret := trust.NewSecret()
	start := []string{"--bootstrap-expect", "1"}
	var first *clitest.Node
	var relays []*clitest.Proxymap
	for _, name := range []string{"n1", "n2", "n3"} {
		dir := kit.ShortDir(t)
		if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		socket := filepath.Join(dir, "postfix")
		n := clitest.StartAgentIn(t, dir, append(start, "--name", name, "--source", "alias=pgsql:"+file, "--source-interval", interval.String(),
			"--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7.11",
			"--heartbeat-timeout", "1s")...) // the machine may be too busy for less
		if first == nil {
			first, start = n, []string{"--join", n.Gossip}
		}
		relays = append(relays, clitest.DialProxymap(t, socket))
	}
	shows := func(value string) {
		t.Helper()
		for i, relay := range relays {
			testkit.Eventually(t, fmt.Sprintf("relay %d has the value %s", i+1, value), func() error {
				if got := relay.Lookup("raft:alias", last); got != "status=0 value="+value {
					return errors.New(got)
				}
				return nil
			})
		}
	}
	state := func(want string) {
		t.Helper()
		testkit.Eventually(t, "the source "+want, func() error {
			if r := first.Run("source", "list"); !strings.Contains(r.Out, want) {
				return errors.New(r.Out + r.Err)
			}
			return nil
		})
	}
	shows("0")
	pg.Exec("UPDATE alias SET goto = '1' WHERE address = '" + last + "'")
	shows("1")

	// The settings of a role take effect with the next login.
	const disconnect = "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity " +
		"WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()"
	// The server has sent half of the rows when it begins to sort the others.
	pg.Exec("ALTER ROLE mail SET work_mem = '64kB'", "ALTER ROLE mail SET temp_file_limit = '64kB'", disconnect,
		"UPDATE alias SET goto = 'later'")
	state("temporary file size exceeds")
	shows("1")
	pg.Exec("ALTER ROLE mail RESET ALL", disconnect)
	shows("later")
	state("  follows\n")

	pg.Kill()
	state("refused")
	shows("later")
}

// TestSource_TLS ensures that servers are trusted whose certificates the CA in the file has signed, and no others.
func TestSource_TLS(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	ca := testkit.NewCA(t)
	trusted, other := ca.Issue("x", nil).CA, testkit.NewCA(t).Issue("x", nil).CA

	maria := sqlkit.StartMariaDB(t)
	maria.Exec("CREATE TABLE alias (address TEXT, goto TEXT)", "INSERT INTO alias VALUES ('k', 'v')")
	maria.Kill()
	cert, key := issueCertificate(maria.Server, ca)
	maria.Args = append(maria.Args, "--ssl-cert="+cert, "--ssl-key="+key)
	maria.Start()

	pg := sqlkit.StartPostgreSQL(t)
	pg.Kill()
	cert, key = issueCertificate(pg.Server, ca)
	pg.Args = append(pg.Args, "-c", "ssl=on", "-c", "ssl_cert_file="+cert, "-c", "ssl_key_file="+key)
	pg.Start()

	directory := startExampleDirectory(t, readerLDIF)
	directory.Kill()
	cert, key = issueCertificate(directory, ca)
	config, err := os.ReadFile(filepath.Join(directory.Dir, "slapd.conf"))
	if err != nil {
		t.Fatal(err)
	}
	directory.WriteFile("slapd.conf", "TLSCertificateFile "+cert+"\nTLSCertificateKeyFile "+key+"\n"+string(config))
	directory.Start()

	settings := map[string]func(ca string) string{
		"maria": func(ca string) string {
			return maria.WriteFile("client.cf", "hosts = "+maria.Address+"\nuser = mail\npassword = "+clitest.ServerPassword+"\ndbname = mail\n"+
				"dump_query = SELECT address, goto FROM alias\ntls_CAfile = "+ca+"\ntls_verify_cert = yes\n")
		},
		"pg": func(ca string) string {
			address := url.URL{Scheme: "postgresql", User: url.UserPassword("mail", clitest.ServerPassword), Host: pg.Address, Path: "postgres",
				RawQuery: "sslmode=verify-full&sslrootcert=" + ca}
			return pg.WriteFile("client.cf", "hosts = "+address.String()+"\ndump_query = SELECT 'k', 'v'\n")
		},
		"ldap": func(ca string) string {
			return directory.WriteFile("client.cf", "server_host = "+directory.Address+"\nstart_tls = yes\ntls_ca_cert_file = "+ca+"\n"+
				"tls_require_cert = yes\nsearch_base = dc=example,dc=com\nbind_dn = cn=reader,dc=example,dc=com\nbind_pw = "+
				clitest.ServerPassword+"\ndump_filter = (cn=reader)\nkey_attribute = cn\nresult_attribute = sn\n")
		},
	}
	n := clitest.StartAgent(t, "--source", "maria=mysql:"+settings["maria"](trusted)+" pg=pgsql:"+settings["pg"](trusted)+
		" ldap=ldap:"+settings["ldap"](trusted), "--source-interval", "1s")
	n.Finds("maria", "k", "v")
	n.Finds("pg", "k", "v")
	n.Finds("ldap", "reader", "reader")
	for table, write := range settings {
		write(other)
		n.Warns("table "+table+" is not synchronized", "certificate signed by unknown authority")
		write(trusted)
		n.Warns()
	}
}
