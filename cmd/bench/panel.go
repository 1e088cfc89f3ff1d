package main

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	_ "github.com/go-sql-driver/mysql"

	"postraft/cmd/internal/kit"
	"postraft/ops/opstest/servertest"
)

const (
	mailboxesPerDomain = 100

	// minMailboxes is the size of the smallest panel that has all domains of the sampleMessages.
	minMailboxes = 2000
)

// panelSchema is the database of a mail hosting panel. The SQL variables @mailboxes and @domains set its size, and MariaDB's built-in table
// seq_0_to_9999999 supplies the numbers. With 200 domains, it has rows like these:
//
//	domain         d10.example
//	alias_domain   alias10.example -> d10.example              for every tenth domain
//	mailbox        box210@d10.example
//	alias          210user@example.com -> box210@d10.example   for a tenth of the mailboxes
const panelSchema = `CREATE DATABASE mail CHARACTER SET utf8mb4;
USE mail;
CREATE TABLE domain (name VARCHAR(100) PRIMARY KEY, transport VARCHAR(100) DEFAULT 'discard:backend', active INT DEFAULT 1);
CREATE TABLE alias_domain (name VARCHAR(100) PRIMARY KEY, base VARCHAR(100));
CREATE TABLE mailbox (address VARCHAR(100) PRIMARY KEY, active INT DEFAULT 1);
CREATE TABLE alias (address VARCHAR(100) PRIMARY KEY, target VARCHAR(100), active INT DEFAULT 1);

INSERT INTO domain (name) VALUES ('example.com');
INSERT INTO domain (name)
	SELECT CONCAT('d', seq, '.example')
	FROM seq_0_to_9999999 WHERE seq < @domains;
INSERT INTO alias_domain (name, base)
	SELECT CONCAT('alias', seq, '.example'), CONCAT('d', seq, '.example')
	FROM seq_0_to_9999999 WHERE seq < @domains AND seq % 10 = 0;
INSERT INTO mailbox (address)
	SELECT CONCAT('box', seq, '@d', seq % @domains, '.example')
	FROM seq_0_to_9999999 WHERE seq < @mailboxes;
INSERT INTO alias (address, target)
	SELECT CONCAT(seq, 'user@example.com'), CONCAT('box', seq, '@d', seq % @domains, '.example')
	FROM seq_0_to_9999999 WHERE seq < @mailboxes / 10`

// panelQueries returns Postfix's queries, by the name of their file. Each has a UNION, LIMIT, OR or %d. That keeps "postraft adopt" from
// importing the table, so Postfix continues to query the server, and the table gets a fallback copy.
func panelQueries() map[string]string {
	return map[string]string{
		"domains":    "SELECT 1 FROM domain WHERE name = '%s' AND active = 1 UNION SELECT 1 FROM alias_domain WHERE name = '%s'",
		"transports": "SELECT transport FROM domain WHERE name = '%s' LIMIT 1",
		"mailboxes":  "SELECT 1 FROM mailbox WHERE address = '%s' AND (active = 1 OR active = 2)",
		"aliases":    "SELECT target FROM alias WHERE address = '%s' AND (active = 1 OR active = 2)",

		// These find the addresses in alias domains.
		"domain-mailboxes": "SELECT 1 FROM mailbox, alias_domain WHERE name = '%d' AND address = CONCAT('%u', '@', base) AND active = 1",
		"domain-aliases":   "SELECT target FROM alias, alias_domain WHERE name = '%d' AND address = CONCAT('%u', '@', base) AND active = 1",
		"domain-catchall":  "SELECT target FROM alias, alias_domain WHERE name = '%d' AND address = CONCAT('@', base) AND active = 1",
	}
}

// A panelDatabase is the MariaDB database of a hosting panel, with its domains, mailboxes and aliases.
// A panelDatabase is a MariaDB server with the panelSchema.
type panelDatabase struct {
	server     *servertest.Server
	socket     string
	filePrefix string            // of Postfix's files
	queries    map[string]string // by the name of their file
}

// canRunPanel reports whether this machine has all that a panelDatabase needs, and says so if it does not.
func (b *bench) canRunPanel() bool {
	if os.Geteuid() != 0 || !hasMariaDB() {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, mariadb-server and postfix-mysql")
		return false
	}
	return true
}

func (b *bench) startPanel(name string, mailboxes int) *panelDatabase {
	panel := &panelDatabase{socket: b.path(name + ".sock"), filePrefix: b.path(name + "-"), queries: panelQueries()}
	panel.server = b.startDatabaseServer(name+"-db", panel.socket)
	size := fmt.Sprintf("SET @mailboxes = %d, @domains = %d;", mailboxes, mailboxes/mailboxesPerDomain)
	b.execSQL(panel.socket, size+panelSchema)
	return panel
}

func (p panelDatabase) withOtherFiles(name string) *panelDatabase {
	p.filePrefix += name + "-"
	return &p
}

func (p panelDatabase) table(name string) string {
	return "mysql:" + p.filePrefix + name + ".cf"
}

// fileWith returns Postfix's file for a query on this database.
func (p panelDatabase) fileWith(query string) []byte {
	return []byte("hosts = unix:" + p.socket + "\nuser = postfix\ndbname = mail\nquery = " + query + "\n")
}

func (p panelDatabase) writeFiles(b *bench) {
	for name, query := range p.queries {
		kit.Must(b, os.WriteFile(strings.TrimPrefix(p.table(name), "mysql:"), p.fileWith(query), 0o644))
	}
}

// settings returns the lines for main.cf that replace the tables of relayMainCF. virtual_alias_domains gets its default, as at
// real sites, so Postfix also looks up each domain in the tables of aliases.
func (p panelDatabase) settings() string {
	return fmt.Sprintf(`relay_domains =
relay_recipient_maps =
virtual_alias_domains = $virtual_alias_maps
smtpd_sender_restrictions =
virtual_transport = discard:backend
virtual_mailbox_domains = %[1]sdomains.cf
virtual_mailbox_maps = %[1]smailboxes.cf %[1]sdomain-mailboxes.cf
virtual_alias_maps = %[1]saliases.cf %[1]sdomain-aliases.cf %[1]sdomain-catchall.cf
transport_maps = %[1]stransports.cf
proxy_read_maps = $virtual_mailbox_domains $virtual_mailbox_maps $virtual_alias_maps $transport_maps
`, "proxy:mysql:"+p.filePrefix)
}

// countQueries returns how many statements the server has received.
func (p panelDatabase) countQueries(b *bench) int {
	out := b.execSQL(p.socket, "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'QUESTIONS'")
	count, err := strconv.Atoi(out)
	kit.Must(b, err)
	return count
}

func (p panelDatabase) countQueriesDuring(b *bench, work func()) int {
	before := p.countQueries(b)
	work()
	return p.countQueries(b) - before
}

// execSQL is querySQL for statements that must succeed.
func (b *bench) execSQL(socket, statements string) string {
	cell, err := querySQL(socket, statements)
	kit.Must(b, err)
	return cell
}

// querySQL sends statements to a MariaDB server, and returns the only cell of their result, if they have one.
func querySQL(socket, statements string) (string, error) {
	db, err := sql.Open("mysql", "root@unix("+socket+")/?multiStatements=true")
	if err != nil {
		return "", err
	}
	defer db.Close()
	var cell string
	err = db.QueryRow(statements).Scan(&cell)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return "", fmt.Errorf("query MariaDB: %w", err)
	}
	return cell, nil
}
