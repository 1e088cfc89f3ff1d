package sources

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
)

// This file builds the sites of adoptworse_test.go. Each is a running Postfix whose domains, mailboxes and aliases are on one server.

// A transport is the way in which Postfix reaches the server.
type transport string

const (
	overTCP        transport = "tcp"
	overSocket     transport = "socket"
	overJailSocket transport = "socket in the jail"
)

// A siteLayout says how a site is configured.
type siteLayout struct {
	kind       string // mysql, pgsql or ldap
	transport  transport
	isChrooted bool
	isProxied  bool
	settings   string // further lines for the files of all tables
	options    string // the -o options of the second SMTP service
	mainCF     string // further lines; $tables stands for the type and the directory of the tables
}

const siteLDIF = `dn: cn=zone,dc=example,dc=com
objectClass: organizationalRole
cn: zone
ou: example.com

dn: cn=ann,dc=example,dc=com
objectClass: inetOrgPerson
cn: ann
sn: a
uid: ann
mail: ann@example.com
description: info@example.com

dn: cn=bob,dc=example,dc=com
objectClass: inetOrgPerson
cn: bob
sn: b
uid: bob
mail: bob@example.com

`

// newDatabaseSite starts the server, and writes the configuration of a Postfix that passes all mail to its sink. The tables domains and
// aliases can become sources, while boxes cannot.
func newDatabaseSite(t *testing.T, layout siteLayout) *mailRelay {
	r := newMailRelay(t)
	r.layout = layout
	r.otherSMTP = testkit.FreePort(t)
	if layout.kind == "ldap" {
		r.server = startExampleDirectory(t, readerLDIF+siteLDIF)
		r.writeTable("domains", "query_filter = (ou=%s)\nresult_attribute = ou")
		r.writeTable("boxes", "query_filter = (uid=%u)\nresult_attribute = mail")
		r.writeTable("aliases", "query_filter = (description=%s)\nresult_attribute = mail")
	} else {
		r.useSQL(map[string]func(testing.TB) *sqlkit.Database{"mysql": sqlkit.StartMariaDB, "pgsql": sqlkit.StartPostgreSQL}[layout.kind](t))
		r.sql.Exec("CREATE TABLE zone (name varchar(99))", "INSERT INTO zone VALUES ('example.com')",
			"CREATE TABLE box (name varchar(99), zone varchar(99))", "INSERT INTO box VALUES ('ann', 'example.com'), ('bob', 'example.com')",
			"CREATE TABLE alias (address varchar(99), target varchar(99))", "INSERT INTO alias VALUES ('info@example.com', 'ann@example.com')")
		r.writeTable("domains", "query = SELECT name FROM zone WHERE name = '%s'")
		r.writeTable("boxes", "query = SELECT name FROM box WHERE name = '%u' AND zone = '%d'")
		r.writeTable("aliases", "query = SELECT target FROM alias WHERE address = '%s'")
	}
	r.forwardSocket()
	r.writeMainCF()
	r.writeMasterCF()
	return r
}

// socketDir returns the directory of the server's socket as the tables name it.
func (r *mailRelay) socketDir() string {
	if r.layout.transport == overJailSocket {
		return "/postraft-test-socket"
	}
	return r.Path("socket")
}

// socketName is the name that PostgreSQL's clients expect. The others take any.
const socketName = ".s.PGSQL.5432"

// writeTable writes the file of a table.
func (r *mailRelay) writeTable(name, query string) {
	socket := filepath.Join(r.socketDir(), socketName)
	hosts := map[string]string{"mysql": "unix:" + socket, "pgsql": "unix:" + r.socketDir(), "ldap": "ldapi://" + url.QueryEscape(socket)}
	host := hosts[r.layout.kind]
	if r.layout.transport == overTCP {
		host = r.server.Address
	}
	login := map[string]string{
		"mysql": "hosts = %s\nuser = mail\npassword = %s\ndbname = mail\n",
		"pgsql": "hosts = %s\nuser = mail\npassword = %s\ndbname = postgres\n",
		"ldap":  "server_host = %s\nbind_dn = cn=reader,dc=example,dc=com\nbind_pw = %s\nversion = 3\nsearch_base = dc=example,dc=com\n",
	}
	r.Write(name+".cf", fmt.Sprintf(login[r.layout.kind], host, clitest.ServerPassword)+query+"\n"+r.layout.settings+"\n")
}

// forwardSocket passes the connections of the socket on to the server. Only Postfix's user and the agent's matter, so all may use it.
func (r *mailRelay) forwardSocket() {
	dir := r.socketDir()
	if r.layout.transport == overJailSocket {
		dir = r.Path("q" + dir)
	}
	kit.Must(r.t, os.Mkdir(dir, 0o755))
	listener, err := net.Listen("unix", filepath.Join(dir, socketName))
	kit.Must(r.t, err)
	kit.Must(r.t, os.Chmod(filepath.Join(dir, socketName), 0o666))

	var forwarding sync.WaitGroup
	r.t.Cleanup(func() {
		listener.Close()
		r.server.Kill() // This ends the connections.
		forwarding.Wait()
	})
	forwarding.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", r.server.Address)
			if err != nil {
				client.Close()
				continue
			}
			forwarding.Go(func() { copyAndClose(server, client) })
			forwarding.Go(func() { copyAndClose(client, server) })
		}
	})
}

func copyAndClose(to, from net.Conn) {
	io.Copy(to, from)
	to.Close()
}

func (r *mailRelay) writeMainCF() {
	tables := r.layout.kind + ":" + r.Config()
	if r.layout.isProxied {
		tables = "proxy:" + tables
	}
	r.Write("main.cf", r.BaseSettings()+strings.ReplaceAll(`compatibility_level = 3.6
myhostname = mx.test
mydestination =
mynetworks = 192.0.2.1
alias_maps =
local_recipient_maps =
inet_protocols = ipv4
smtpd_peername_lookup = no
smtpd_error_sleep_time = 0
smtp_dns_support_level = disabled
relayhost = [127.0.0.1]:`+fmt.Sprint(r.sink.Listen(r.t))+`
relay_domains = $tables/domains.cf
relay_recipient_maps = $tables/boxes.cf
virtual_alias_domains =
virtual_alias_maps = $tables/aliases.cf
`+r.layout.mainCF+"\n", "$tables", tables))
}

func (r *mailRelay) writeMasterCF() {
	chroot := "n"
	if r.layout.isChrooted {
		chroot = "y"
	}
	text := masterCFWith(
		r.SMTP+" inet n - CHROOT - - smtpd",
		r.otherSMTP+" inet n - CHROOT - - smtpd "+r.layout.options,
		"cleanup unix n - CHROOT - 0 cleanup",
		"rewrite unix - - CHROOT - - trivial-rewrite",
		"smtp unix - - n - - smtp",
		"relay unix - - n - - smtp",
		"retry unix - - n - - error",
		"anvil unix - - n - 1 anvil",
		"scache unix - - n - 1 scache",
		"otherproxy unix - - n - - proxymap -n proxymap",
	)
	r.Write("master.cf", strings.ReplaceAll(text, "CHROOT", chroot))
}

// start starts Postfix, and an agent that is not root with further flags.
func (r *mailRelay) start(flags ...string) {
	kit.Must(r.t, r.TryStart()) // Start would object to the settings that this version of Postfix ignores.
	r.startAgentAs("nobody", flags...)
}

// adoptWithMirrors gives the agent, which is not root, a directory for mirrors. It returns what adopt has printed.
func (r *mailRelay) adoptWithMirrors() string {
	r.t.Helper()
	return r.Adopt("--mirror-dir", r.Path("mirrors"))
}

// fateOf sends a message. It returns the code of the refusal, or else the recipients with which the message has reached the sink.
func (r *mailRelay) fateOf(port, to string) string {
	r.t.Helper()
	marker := rand.Text()
	for _, commands := range [][]string{nil, {"DATA", "Subject: " + marker + "\r\n\r\n."}} {
		replies, err := kit.Dialog(port, append([]string{"HELO far.test", "MAIL FROM:<stranger@far.test>", "RCPT TO:<" + to + ">"}, commands...)...)
		kit.Must(r.t, err)
		if last := replies[len(replies)-1]; !strings.HasPrefix(last, "250") {
			return last[:3]
		}
	}
	var message kit.Message
	testkit.Eventually(r.t, "the delivery to "+to, func() (err error) {
		message, err = r.sink.Received(marker)
		return err
	})
	return strings.Join(slices.Sorted(slices.Values(message.Recipients)), " ")
}

// fates returns the result of fateOf for some recipients, through both SMTP services.
func (r *mailRelay) fates(recipients ...string) []string {
	r.t.Helper()
	var fates []string
	for _, port := range []string{r.SMTP, r.otherSMTP} {
		for _, to := range recipients {
			fates = append(fates, to+": "+r.fateOf(port, to))
		}
	}
	return fates
}
