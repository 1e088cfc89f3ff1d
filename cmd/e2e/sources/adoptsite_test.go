package sources

import (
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
	"postraft/dict/testkit"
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

// A databaseSite is a running Postfix with an agent that is not root. It relays all mail to a sink.
type databaseSite struct {
	*mailRelay
	layout siteLayout
	server *server
	sql    *sqlServer // nil for LDAP
	sink   kit.Sink
	ports  []string // of the two SMTP services
	sent   int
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

// newDatabaseSite starts the server, and writes the configuration of Postfix. The tables domains and aliases can become sources, while
// boxes cannot.
func newDatabaseSite(t *testing.T, layout siteLayout) *databaseSite {
	s := &databaseSite{mailRelay: newMailRelay(t), layout: layout}
	s.ports = []string{s.smtp, testkit.FreePort(t)}
	if layout.kind == "ldap" {
		s.server = startOpenLDAP(t, readerLDIF+siteLDIF)
		s.writeTable("domains", "query_filter = (ou=%s)\nresult_attribute = ou")
		s.writeTable("boxes", "query_filter = (uid=%u)\nresult_attribute = mail")
		s.writeTable("aliases", "query_filter = (description=%s)\nresult_attribute = mail")
	} else {
		s.sql = map[string]func(*testing.T) *sqlServer{"mysql": startMariaDB, "pgsql": startPostgreSQL}[layout.kind](t)
		s.server = s.sql.server
		s.sql.exec("CREATE TABLE zone (name varchar(99))", "INSERT INTO zone VALUES ('example.com')",
			"CREATE TABLE box (name varchar(99), zone varchar(99))", "INSERT INTO box VALUES ('ann', 'example.com'), ('bob', 'example.com')",
			"CREATE TABLE alias (address varchar(99), target varchar(99))", "INSERT INTO alias VALUES ('info@example.com', 'ann@example.com')")
		s.writeTable("domains", "query = SELECT name FROM zone WHERE name = '%s'")
		s.writeTable("boxes", "query = SELECT name FROM box WHERE name = '%u' AND zone = '%d'")
		s.writeTable("aliases", "query = SELECT target FROM alias WHERE address = '%s'")
	}
	s.forwardSocket()
	s.writeMainCF()
	s.writeMasterCF()
	return s
}

// socketDir returns the directory of the server's socket as the tables name it.
func (s *databaseSite) socketDir() string {
	if s.layout.transport == overJailSocket {
		return "/postraft-test-socket"
	}
	return s.postfix.Path("socket")
}

// socketName is the name that PostgreSQL's clients expect. The others take any.
const socketName = ".s.PGSQL.5432"

// writeTable writes the file of a table.
func (s *databaseSite) writeTable(name, query string) {
	socket := filepath.Join(s.socketDir(), socketName)
	hosts := map[string]string{"mysql": "unix:" + socket, "pgsql": "unix:" + s.socketDir(), "ldap": "ldapi://" + url.QueryEscape(socket)}
	host := hosts[s.layout.kind]
	if s.layout.transport == overTCP {
		host = s.server.address
	}
	login := map[string]string{
		"mysql": "hosts = %s\nuser = mail\npassword = %s\ndbname = mail\n",
		"pgsql": "hosts = %s\nuser = mail\npassword = %s\ndbname = postgres\n",
		"ldap":  "server_host = %s\nbind_dn = cn=reader,dc=example,dc=com\nbind_pw = %s\nversion = 3\nsearch_base = dc=example,dc=com\n",
	}
	s.postfix.Write(name+".cf", fmt.Sprintf(login[s.layout.kind], host, clitest.ServerPassword)+query+"\n"+s.layout.settings+"\n")
}

// forwardSocket passes the connections of the socket on to the server. Only Postfix's user and the agent's matter, so all may use it.
func (s *databaseSite) forwardSocket() {
	dir := s.socketDir()
	if s.layout.transport == overJailSocket {
		dir = s.postfix.Path("q" + dir)
	}
	kit.Must(s.t, os.Mkdir(dir, 0o755))
	listener, err := net.Listen("unix", filepath.Join(dir, socketName))
	kit.Must(s.t, err)
	kit.Must(s.t, os.Chmod(filepath.Join(dir, socketName), 0o666))

	var forwarding sync.WaitGroup
	s.t.Cleanup(func() {
		listener.Close()
		s.server.kill() // This ends the connections.
		forwarding.Wait()
	})
	forwarding.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", s.server.address)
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

func (s *databaseSite) writeMainCF() {
	tables := s.layout.kind + ":" + s.postfix.Config()
	if s.layout.isProxied {
		tables = "proxy:" + tables
	}
	s.postfix.Write("main.cf", s.postfix.BaseSettings()+strings.ReplaceAll(`compatibility_level = 3.6
myhostname = mx.test
mydestination =
mynetworks = 192.0.2.1
alias_maps =
local_recipient_maps =
inet_protocols = ipv4
smtpd_peername_lookup = no
smtpd_error_sleep_time = 0
smtp_dns_support_level = disabled
relayhost = [127.0.0.1]:`+fmt.Sprint(s.sink.Listen(s.t))+`
relay_domains = $tables/domains.cf
relay_recipient_maps = $tables/boxes.cf
virtual_alias_domains =
virtual_alias_maps = $tables/aliases.cf
`+s.layout.mainCF+"\n", "$tables", tables))
}

func (s *databaseSite) writeMasterCF() {
	chroot := "n"
	if s.layout.isChrooted {
		chroot = "y"
	}
	text := masterCFWith(
		s.ports[0]+" inet n - CHROOT - - smtpd",
		s.ports[1]+" inet n - CHROOT - - smtpd "+s.layout.options,
		"cleanup unix n - CHROOT - 0 cleanup",
		"rewrite unix - - CHROOT - - trivial-rewrite",
		"smtp unix - - n - - smtp",
		"relay unix - - n - - smtp",
		"retry unix - - n - - error",
		"anvil unix - - n - 1 anvil",
		"scache unix - - n - 1 scache",
		"otherproxy unix - - n - - proxymap -n proxymap",
	)
	s.postfix.Write("master.cf", strings.ReplaceAll(text, "CHROOT", chroot))
}

// start starts Postfix, and the agent with further flags.
func (s *databaseSite) start(flags ...string) {
	kit.Must(s.t, s.postfix.TryStart()) // Start would object to the settings that this version of Postfix ignores.
	s.startAgentAs("nobody", flags...)
}

func (s *databaseSite) adoptArguments() []string {
	return []string{"adopt", "--apply", "--yes", "--config-dir", s.postfix.Config(), "--mirror-dir", s.postfix.Path("mirrors")}
}

// adopt migrates the site, and returns what the command has printed.
func (s *databaseSite) adopt() string {
	s.t.Helper()
	return s.agent.Must("", s.adoptArguments()...)
}

// fateOf sends a message. It returns the code of the refusal, or else the recipients with which the message has reached the sink.
func (s *databaseSite) fateOf(port, to string) string {
	s.t.Helper()
	s.sent++
	marker := fmt.Sprintf("message-%d-end", s.sent)
	for _, commands := range [][]string{nil, {"DATA", "Subject: " + marker + "\r\n\r\n."}} {
		conn, err := net.Dial("tcp", port)
		kit.Must(s.t, err)
		replies, err := kit.Dialog(conn, append([]string{"HELO far.test", "MAIL FROM:<stranger@far.test>", "RCPT TO:<" + to + ">"}, commands...)...)
		kit.Must(s.t, err)
		if last := replies[len(replies)-1]; !strings.HasPrefix(last, "250") {
			return last[:3]
		}
	}
	var message kit.Message
	testkit.Eventually(s.t, "the delivery to "+to, func() (err error) {
		message, err = s.sink.Received(marker)
		return err
	})
	return strings.Join(slices.Sorted(slices.Values(message.Recipients)), " ")
}

// fates returns the result of fateOf for some recipients, through both SMTP services.
func (s *databaseSite) fates(recipients ...string) []string {
	s.t.Helper()
	var fates []string
	for _, port := range s.ports {
		for _, to := range recipients {
			fates = append(fates, to+": "+s.fateOf(port, to))
		}
	}
	return fates
}
