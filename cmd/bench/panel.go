package main

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// panelSchema is the database of a mail hosting panel. Its arguments are the last numbers of a mailbox and of a domain, and the number of
// domains. Every tenth domain has an alias domain, and the first mailboxes have an alias in example.com, to which the messages are sent.
const panelSchema = `CREATE DATABASE mail CHARACTER SET utf8mb4; USE mail;
CREATE TABLE zone (name VARCHAR(100) PRIMARY KEY, hop VARCHAR(100), is_on INT)
	SELECT CONCAT('d', seq, '.example') name, 'discard:backend' hop, 1 is_on FROM seq_0_to_%[2]d;
INSERT INTO zone VALUES ('example.com', 'discard:backend', 1);
CREATE TABLE twin (name VARCHAR(100) PRIMARY KEY, base VARCHAR(100))
	SELECT CONCAT('twin', seq, '.example') name, CONCAT('d', seq, '.example') base FROM seq_0_to_%[2]d_step_10;
CREATE TABLE box (address VARCHAR(100) PRIMARY KEY, is_on INT)
	SELECT CONCAT('box', seq, '@d', seq %% %[3]d, '.example') address, 1 is_on FROM seq_0_to_%[1]d;
CREATE TABLE forward (address VARCHAR(100) PRIMARY KEY, target VARCHAR(100), is_on INT)
	SELECT CONCAT(seq, 'user@example.com') address, CONCAT('box', seq, '@d', seq %% %[3]d, '.example') target, 1 is_on
	FROM seq_0_to_%[1]d WHERE seq <= %[1]d / 10`

// panelQueries returns the queries of the panel, by table. No query for all entries can be derived from any of them.
func panelQueries() map[string]string {
	return map[string]string{
		"domains":       "SELECT 1 FROM zone WHERE name = '%s' AND is_on = 1 UNION SELECT 1 FROM twin WHERE name = '%s'",
		"routes":        "SELECT hop FROM zone WHERE name = '%s' LIMIT 1",
		"boxes":         "SELECT 1 FROM box WHERE address = '%s' AND (is_on = 1 OR is_on = 2)",
		"twin-boxes":    "SELECT 1 FROM box, twin WHERE name = '%d' AND address = CONCAT('%u', '@', base) AND is_on = 1",
		"forwards":      "SELECT target FROM forward WHERE address = '%s' AND (is_on = 1 OR is_on = 2)",
		"twin-forwards": "SELECT target FROM forward, twin WHERE name = '%d' AND address = CONCAT('%u', '@', base) AND is_on = 1",
		"twin-catchall": "SELECT target FROM forward, twin WHERE name = '%d' AND address = CONCAT('@', base) AND is_on = 1",
	}
}

// A panelDatabase is a MariaDB server with the panelSchema.
type panelDatabase struct {
	server     *process
	socket     string
	filePrefix string // of Postfix's files
}

func (b *bench) startPanel(name string, mailboxes int) (*panelDatabase, error) {
	panel := &panelDatabase{socket: b.path(name + ".sock"), filePrefix: b.path(name + "-")}
	var err error
	panel.server, err = b.startDatabaseServer(name+"-db", panel.socket)
	if err != nil {
		return nil, err
	}
	domains := mailboxes * panelDomains / panelMailboxes
	_, err = querySQL(panel.socket, fmt.Sprintf(panelSchema, mailboxes-1, domains-1, domains))
	return panel, err
}

// withOtherFiles returns the same database with another set of files.
func (p panelDatabase) withOtherFiles(name string) *panelDatabase {
	p.filePrefix += name + "-"
	return &p
}

func (p panelDatabase) table(name string) string {
	return "mysql:" + p.filePrefix + name + ".cf"
}

func (p panelDatabase) writeFiles() error {
	for name, query := range panelQueries() {
		text := "hosts = unix:" + p.socket + "\nuser = postfix\ndbname = mail\nquery = " + query + "\n"
		if err := os.WriteFile(strings.TrimPrefix(p.table(name), "mysql:"), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// settings returns the lines for main.cf that replace the tables of relayMainCF.
func (p panelDatabase) settings() string {
	return fmt.Sprintf(`relay_domains =
relay_recipient_maps =
virtual_alias_domains =
smtpd_sender_restrictions =
virtual_transport = error
virtual_mailbox_domains = %[1]sdomains.cf
virtual_mailbox_maps = %[1]sboxes.cf %[1]stwin-boxes.cf
virtual_alias_maps = %[1]sforwards.cf %[1]stwin-forwards.cf %[1]stwin-catchall.cf
transport_maps = %[1]sroutes.cf
proxy_read_maps = $virtual_mailbox_domains $virtual_mailbox_maps $virtual_alias_maps $transport_maps
`, "proxy:mysql:"+p.filePrefix)
}

// countQueries returns how many statements the server has received.
func (p panelDatabase) countQueries() (int, error) {
	out, err := querySQL(p.socket, "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'QUESTIONS'")
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(out))
}

// querySQL sends statements to a MariaDB server, and returns their rows.
func querySQL(socket, statements string) (string, error) {
	out, err := exec.Command("mariadb", "--no-defaults", "--socket", socket, "--skip-column-names", "--execute", statements).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("mariadb: %w: %s", err, out)
	}
	return string(out), nil
}
