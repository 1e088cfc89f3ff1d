package tmp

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

	command "postraft/cmd/internal/cli"

	"postraft/cluster/trust"
	"postraft/dict/testkit"
)

// readerLDIF has the user who reads an LDAP server.
var readerLDIF = "dn: dc=example,dc=com\nobjectClass: domain\ndc: example\n\n" +
	"dn: cn=reader,dc=example,dc=com\nobjectClass: person\ncn: reader\nsn: reader\nuserPassword:: " +
	base64.StdEncoding.EncodeToString([]byte(serverPassword)) + "\n\n"

// finds waits until a key has a value; "" means none.
func (n *node) finds(table, key, value string) {
	n.cli.t.Helper()
	testkit.Eventually(n.cli.t, table+" has "+key+" = "+value, func() error {
		if r := n.run("get", table, key); r.out != value && r.out != value+"\n" {
			return fmt.Errorf("%q %s", r.out, r.err)
		}
		return nil
	})
}

// warns waits until the status has a warning with all of the words, or none of "source" if there are no words.
func (n *node) warns(words ...string) {
	n.cli.t.Helper()
	testkit.Eventually(n.cli.t, fmt.Sprintf("a warning with %q", words), func() error {
		out := n.ok("status")
		if strings.Contains(out, serverPassword) || strings.Contains(n.child.out.String(), serverPassword) {
			n.cli.t.Fatalf("the password is shown: %s", out)
		}
		for line := range strings.Lines(out) {
			if !strings.HasPrefix(line, "WARNING: source: ") {
				continue
			}
			missing := len(words) == 0
			for _, w := range words {
				missing = missing || !strings.Contains(line, w)
			}
			if !missing {
				return nil
			}
		}
		if len(words) == 0 && !strings.Contains(out, "WARNING: source: ") {
			return nil
		}
		return fmt.Errorf("%s", out)
	})
}

// TestSource_MariaDB ensures that a table follows a server, and that nothing is written while nothing changes there. A server
// that is away, breaks off, is empty by mistake or refuses the password takes no entry away.
func TestSource_MariaDB(t *testing.T) {
	t.Parallel()
	rows := testkit.Size(2000, 100_000)
	lastKey, lastValue := fmt.Sprintf("user%06d@example.com", rows), fmt.Sprintf("box%d@example.org", rows)
	server := startMariaDB(t)
	server.exec("CREATE TABLE alias (address VARCHAR(99), goto TEXT, active INT, KEY (address))",
		"INSERT INTO alias SELECT CONCAT('User', LPAD(seq, 6, '0'), '@example.com'), "+
			"CONCAT('box', seq, '@example.org'), 1 FROM seq_1_to_"+fmt.Sprint(rows),
		"INSERT INTO alias VALUES ('two@example.com', 'b@example.org', 1), "+
			"('Two@example.com', 'a@example.org', 1), ('off@example.com', 'x', 0)")
	link := startCutter(t, server.address)
	settings := "hosts = inet:" + link.address + "\nuser = mail\npassword = " + serverPassword + "\ndbname = mail\n" +
		"dump_query = SELECT address, goto\n  FROM alias WHERE active = 1\n"
	file := server.write("mysql.cf", settings)
	n := startAgent(t, "--source", "virtual=mysql:"+file, "--source-interval", "9s virtual=1s")
	n.finds("virtual", lastKey, lastValue)
	n.finds("virtual", "two@example.com", "a@example.org,b@example.org")
	n.finds("virtual", "off@example.com", "")

	type state struct {
		Read    string
		Entries int
	}
	read := func() (s state, index any) {
		t.Helper()
		var list []state
		n.document(&list, "source", "list")
		return list[0], n.object("status")["last_log_index"]
	}
	before, index := read()
	testkit.Eventually(t, "it is read again", func() error {
		if now, at := read(); now.Read == before.Read || now.Entries != rows+1 {
			return fmt.Errorf("%+v", now)
		} else if at != index {
			t.Errorf("a reading without changes has written to the log: %v, then %v", index, at)
		}
		return nil
	})

	server.exec("UPDATE alias SET goto = 'new@example.org' WHERE address = 'user000001@example.com'",
		"DELETE FROM alias WHERE address = 'user000002@example.com'",
		"INSERT INTO alias VALUES ('added@example.com', 'x@example.org', 1)")
	n.finds("virtual", "user000001@example.com", "new@example.org")
	n.finds("virtual", "user000002@example.com", "")
	n.finds("virtual", "added@example.com", "x@example.org")
	if out := n.ok("history", "virtual", "added@example.com"); !strings.Contains(out, "  source ") {
		t.Errorf("history: %s", out)
	}

	n.fails(command.ExitUsage, []string{"virtual follows mysql:" + file, "--force"}, "put", "virtual", "k", "v")
	n.fails(command.ExitUsage, []string{"virtual follows mysql:" + file, "--force"}, "delete", "virtual", "two@example.com")
	n.ok("delete", "virtual", "two@example.com", "--force")
	n.finds("virtual", "two@example.com", "a@example.org,b@example.org")

	unharmed := func(entries int) {
		t.Helper()
		n.warns()
		if now, _ := read(); now.Entries != entries {
			t.Errorf("it has %d entries, not %d", now.Entries, entries)
		}
	}
	link.after.Store(int64(10 * rows)) // a row has about 40 bytes
	n.warns("table virtual does not follow mysql:" + file + ", since 2")
	n.finds("virtual", lastKey, lastValue)
	link.after.Store(0)
	unharmed(rows + 1)

	server.exec("CREATE TABLE few LIKE alias", "RENAME TABLE alias TO full, few TO alias")
	all, removed := fmt.Sprintf("%d of %[1]d entries", rows+1), fmt.Sprint(rows+1, " removed")
	n.warns(all, "postraft source sync virtual --force")
	n.fails(command.ExitData, []string{all}, "source", "sync", "virtual")
	if r := n.run("source", "sync", "virtual", "--dry-run"); !strings.Contains(r.out, removed) ||
		!strings.Contains(r.err, "refused") {
		t.Errorf("dry run: %+v", r)
	}
	n.finds("virtual", "user000001@example.com", "new@example.org")
	server.exec("INSERT INTO alias VALUES ('few@example.com', 'x@example.org', 1)")
	if out := n.ok("source", "sync", "virtual", "--force"); out != "virtual: 1 added, 0 changed, "+removed+", 0 unchanged\n" {
		t.Errorf("sync: %s", out)
	}
	unharmed(1)

	server.kill()
	n.warns("table virtual does not follow")
	n.finds("virtual", "few@example.com", "x@example.org")
	server.start()
	unharmed(1)
	server.write("mysql.cf", strings.Replace(settings, "se'", "wrong", 1))
	n.warns("Access denied")
	server.write("mysql.cf", settings)
	unharmed(1)
}

// TestSource_Kinds ensures that tables follow PostgreSQL, LDAP servers that return pages, and commands.
func TestSource_Kinds(t *testing.T) {
	t.Parallel()
	pg := startPostgreSQL(t)
	pg.exec("CREATE TABLE mailbox (username text, active bool)",
		"INSERT INTO mailbox VALUES ('Info@example.com', true), ('off', false)")
	host, port, _ := net.SplitHostPort(pg.address)
	pgsql := pg.write("pgsql.cf", "hosts = "+host+":"+port+"\nuser = mail\npassword = "+serverPassword+"\ndbname = postgres\n"+
		"result_format = virtual:[%d]\ndump_query = SELECT username, username FROM mailbox WHERE active\n")

	var ldif strings.Builder
	ldif.WriteString(readerLDIF)
	users := testkit.Size(1100, 2500) // more than the server returns at a time
	for i := range users {
		fmt.Fprintf(&ldif, "dn: cn=u%d,dc=example,dc=com\nobjectClass: user\ninstanceType: 4\nnTSecurityDescriptor: x\n"+
			"objectCategory: dc=example,dc=com\ncn: u%[1]d\nsn: u\nmail: u%[1]d@example.com\nproxyAddresses: SMTP:U%[1]d@example.com\n"+
			"proxyAddresses: smtp:alias%[1]d@example.com\nproxyAddresses: X400:c=us\n\n", i)
	}
	directory := startOpenLDAP(t, ldif.String())
	ldap := directory.write("ldap.cf", "server_host = ldap://"+directory.address+"\nversion = 3\nsearch_base = dc=example,dc=com\n"+
		"bind_dn = cn=reader,dc=example,dc=com\nbind_pw = "+serverPassword+"\nquery_filter = (proxyAddresses=smtp:%s)\n"+
		"dump_filter = (proxyAddresses=*)\nkey_attribute = proxyAddresses\nkey_prefix = smtp:\nresult_attribute = mail\n")

	rules := filepath.Join(pg.dir, "rules")
	script := func(text string) {
		t.Helper()
		if err := os.WriteFile(rules, []byte("#!/bin/sh\n"+text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	script(`echo "192.0.2.0/24 $1"`)
	n := startAgent(t, "--source", "boxes=pgsql:"+pgsql+" users=ldap:"+ldap,
		"--source", "{ cidr:clients = command:"+rules+" REJECT }",
		"--source-interval", "1s")
	n.finds("boxes", "info@example.com", "virtual:[example.com]")
	n.finds("boxes", "off", "")
	last := fmt.Sprintf("u%d@example.com", users-1)
	n.finds("users", last, last)
	n.finds("users", "alias0@example.com", "u0@example.com")
	n.finds("clients", "192.0.2.1", "REJECT")
	if out := n.ok("source", "sync", "users"); out != fmt.Sprintf("users: 0 added, 0 changed, 0 removed, %d unchanged\n", 2*users) {
		t.Errorf("sync: %s", out)
	}
	n.warns()
	if out := n.ok("source", "list"); strings.Contains(out, "REJECT") || strings.Count(out, "  follows\n") != 3 {
		t.Errorf("list: %s", out)
	}

	script("echo '192.0.2.0/24 OK'; echo 'no disk' >&2; exit 3")
	n.warns("table clients does not follow command:"+rules, "exit status 3: no disk")
	n.finds("clients", "192.0.2.1", "REJECT")
	script("echo 192.0.2.0/24")
	n.warns("table clients does not follow", "line 1")
	script("echo '192.0.2.0/24 OK'")
	n.finds("clients", "192.0.2.1", "OK")
	pg.kill()
	directory.kill()
	n.warns("table boxes does not follow pgsql:" + pgsql)
	n.warns("table users does not follow ldap:" + ldap)
	n.finds("boxes", "info@example.com", "virtual:[example.com]")
}

// TestSource_Relays ensures that a change on the server shows on every relay within an interval, and that all relays go on to
// answer Postfix with the last whole reading while the server has no space for its temporary files, or is away.
func TestSource_Relays(t *testing.T) {
	t.Parallel()
	rows := testkit.Size("2500", "20000") // too many to sort in 64 kB
	last := "user" + rows + "@example.com"
	pg := startPostgreSQL(t)
	pg.exec("CREATE TABLE alias (address text, goto text)",
		"INSERT INTO alias SELECT 'user' || n || '@example.com', '0' FROM generate_series(1, "+rows+") n")
	file := pg.write("pgsql.cf", "hosts = "+pg.address+"\nuser = mail\npassword = "+serverPassword+"\ndbname = postgres\n"+
		"dump_query = SELECT address, goto FROM alias UNION ALL (SELECT '.' || address, goto FROM alias ORDER BY goto, address)\n")
	const interval = 2 * time.Second
	secret := trust.NewSecret()
	start := []string{"--bootstrap-expect", "1"}
	var first *node
	var relays []*proxymap
	for _, name := range []string{"n1", "n2", "n3"} {
		dir := shortDir(t)
		if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		socket := filepath.Join(dir, "postfix")
		n := startAgentIn(t, dir, append(start, "--name", name, "--source", "alias=pgsql:"+file, "--source-interval", interval.String(),
			"--proxymap-socket", socket, "--approve-all-raft", "--mail-version", "3.7.11",
			"--heartbeat-timeout", "1s")...) // the machine may be too busy for less
		if first == nil {
			first, start = n, []string{"--join", n.gossip}
		}
		relays = append(relays, dialProxymap(t, socket))
	}
	shows := func(value string) {
		t.Helper()
		for i, relay := range relays {
			testkit.Eventually(t, fmt.Sprintf("relay %d has the value %s", i+1, value), func() error {
				if got := relay.lookup("raft:alias", last); got != "status=0 value="+value {
					return errors.New(got)
				}
				return nil
			})
		}
	}
	state := func(want string) {
		t.Helper()
		testkit.Eventually(t, "the source "+want, func() error {
			if r := first.run("source", "list"); !strings.Contains(r.out, want) {
				return errors.New(r.out + r.err)
			}
			return nil
		})
	}
	shows("0")
	changes := 0
	testkit.Promptly(t, "a change on the way to all relays", interval+time.Second, func() time.Duration {
		changes++
		began := time.Now()
		pg.exec(fmt.Sprintf("UPDATE alias SET goto = '%d' WHERE address = '%s'", changes, last))
		shows(fmt.Sprint(changes))
		took, began := time.Since(began), time.Now()
		first.ok("source", "sync", "alias", "--dry-run")
		return took - testkit.Busy*time.Since(began) // a busy machine needs longer for each reading
	})

	// The server has sent half of the rows when it begins to sort the others.
	pg.exec("ALTER ROLE mail SET work_mem = '64kB'", "ALTER ROLE mail SET temp_file_limit = '64kB'",
		"UPDATE alias SET goto = 'later'")
	state("temporary file size exceeds")
	shows(fmt.Sprint(changes))
	pg.exec("ALTER ROLE mail RESET ALL")
	shows("later")
	state("  follows\n")

	pg.kill()
	state("refused")
	shows("later")
}

// TestSource_TLS ensures that servers are trusted whose certificates the CA in the file has signed, and no others.
func TestSource_TLS(t *testing.T) {
	t.Parallel()
	ca := testkit.NewCA(t)
	trusted, other := ca.Issue("x", nil).CA, testkit.NewCA(t).Issue("x", nil).CA

	maria := startMariaDB(t)
	maria.exec("CREATE TABLE alias (address TEXT, goto TEXT)", "INSERT INTO alias VALUES ('k', 'v')")
	maria.kill()
	cert, key := maria.certificate(ca)
	maria.args = append(maria.args, "--ssl-cert="+cert, "--ssl-key="+key)
	maria.start()

	pg := startPostgreSQL(t)
	pg.kill()
	cert, key = pg.certificate(ca)
	pg.args = append(pg.args, "-c", "ssl=on", "-c", "ssl_cert_file="+cert, "-c", "ssl_key_file="+key)
	pg.start()

	directory := startOpenLDAP(t, readerLDIF)
	directory.kill()
	cert, key = directory.certificate(ca)
	config, err := os.ReadFile(filepath.Join(directory.dir, "slapd.conf"))
	if err != nil {
		t.Fatal(err)
	}
	directory.write("slapd.conf", "TLSCertificateFile "+cert+"\nTLSCertificateKeyFile "+key+"\n"+string(config))
	directory.start()

	settings := map[string]func(ca string) string{
		"maria": func(ca string) string {
			return maria.write("client.cf", "hosts = "+maria.address+"\nuser = mail\npassword = "+serverPassword+"\ndbname = mail\n"+
				"dump_query = SELECT address, goto FROM alias\ntls_CAfile = "+ca+"\ntls_verify_cert = yes\n")
		},
		"pg": func(ca string) string {
			address := url.URL{Scheme: "postgresql", User: url.UserPassword("mail", serverPassword), Host: pg.address, Path: "postgres",
				RawQuery: "sslmode=verify-full&sslrootcert=" + ca}
			return pg.write("client.cf", "hosts = "+address.String()+"\ndump_query = SELECT 'k', 'v'\n")
		},
		"ldap": func(ca string) string {
			return directory.write("client.cf", "server_host = "+directory.address+"\nstart_tls = yes\ntls_ca_cert_file = "+ca+"\n"+
				"tls_require_cert = yes\nsearch_base = dc=example,dc=com\nbind_dn = cn=reader,dc=example,dc=com\nbind_pw = "+
				serverPassword+"\ndump_filter = (cn=reader)\nkey_attribute = cn\nresult_attribute = sn\n")
		},
	}
	n := startAgent(t, "--source", "maria=mysql:"+settings["maria"](trusted)+" pg=pgsql:"+settings["pg"](trusted)+
		" ldap=ldap:"+settings["ldap"](trusted), "--source-interval", "1s")
	n.finds("maria", "k", "v")
	n.finds("pg", "k", "v")
	n.finds("ldap", "reader", "reader")
	for table, write := range settings {
		write(other)
		n.warns("table "+table+" does not follow", "certificate signed by unknown authority")
		write(trusted)
		n.warns()
	}
}

// TestSource_OthersDiffer ensures that the leader names voters with other sources, and that each node tells how the leader fares.
func TestSource_OthersDiffer(t *testing.T) {
	t.Parallel()
	first := startAgent(t, "--source", "t={command:/bin/echo a b}")
	second := joinAgent(t, first, "--name", "n2")
	first.warns("the postraft.cf of n2 names other sources than the leader's", "same lines")
	if out := second.ok("source", "list"); !strings.Contains(out, "command:/bin/echo") {
		t.Errorf("list at n2: %s", out)
	}
	second.fails(command.ExitNotFound, []string{"no source of table t"}, "source", "sync", "t")
}
