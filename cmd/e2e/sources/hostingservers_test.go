package sources

// This file stores a hosting on MariaDB or PostgreSQL, and does to these servers what their administrators do.

import (
	"database/sql"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/source"
)

// A hostingServer is an SQL or LDAP server that stores a hosting.
type hostingServer interface {
	// store replaces the data of the running server.
	store(hosting)

	// touch changes a counter that the users have, without any effect on their mail. Any goroutine may call it.
	touch() error

	// addAccount creates an account that may read. Where the server has such limits, the account may have maxConnections connections, and
	// is locked after maxFailedLogins.
	addAccount(account databaseAccount, maxConnections int)
	setPassword(databaseAccount)

	// fileFor returns Postfix's file for a table. query is an SQL query, or the settings of an LDAP search.
	fileFor(account databaseAccount, query string) string

	// lock makes all lookups wait until unlock is called.
	lock() (unlock func())

	// stop ends the server, and start starts it with the same data.
	stop()
	start()

	// startWithData starts the stopped server with other data. No client sees a part of it.
	startWithData(hosting)

	// move gives the stopped server another port, which hostAndPort returns from then on.
	move()
	hostAndPort() string
}

type databaseAccount struct {
	name     string
	password string
}

const maxFailedLogins = 5

// hostingKinds returns the types of Postfix tables for which there is a hostingServer.
func hostingKinds() []string {
	// These are all types of Postfix that read a database. A new driver therefore joins each test that ranges over the result.
	types := []string{"mysql", "pgsql", "ldap", "sqlite", "mongodb", "memcache", "nis", "nisplus"}
	return slices.DeleteFunc(types, func(kind string) bool { return !source.IsServerType(kind) })
}

// An sqlLayout has what the SQL schemas of sites differ in. Directories ignore it.
type sqlLayout struct {
	collation    string // for MariaDB
	targetColumn string
}

func plainLayout() sqlLayout {
	return sqlLayout{collation: "utf8mb4_general_ci", targetColumn: "target"}
}

func startHostingServer(t *testing.T, kind string, layout sqlLayout) hostingServer {
	switch kind {
	case "mysql":
		return startHostingMariaDB(t, layout)
	case "pgsql":
		return startHostingPostgreSQL(t, layout)
	case "ldap":
		return startHostingDirectory(t)
	default:
		t.Fatalf("the tests have no server for the driver %s", kind)
		return nil
	}
}

func (s *server) hostAndPort() string {
	return s.address
}

func (s *server) move() {
	oldPort := s.port()
	s.address = testkit.FreePort(s.t)
	for i, arg := range s.args {
		if strings.HasSuffix(arg, "="+oldPort) || strings.HasSuffix(arg, ":"+oldPort) {
			s.args[i] = strings.TrimSuffix(arg, oldPort) + s.port()
		}
	}
}

// A hostingSQL has what MariaDB and PostgreSQL have in common. Its function do runs several statements as the administrator.
type hostingSQL struct {
	*sqlServer
	database string
}

func (s hostingSQL) createTables(layout sqlLayout) {
	s.exec(
		"CREATE TABLE zone (id INT PRIMARY KEY, name VARCHAR(99), is_on INT)",
		"CREATE TABLE twin (name VARCHAR(99), base VARCHAR(99), zone_id INT)",
		"CREATE TABLE person (id INT PRIMARY KEY, login VARCHAR(99), zone_id INT, domain VARCHAR(99), address VARCHAR(99), "+
			layout.targetColumn+" TEXT, is_on INT, nicknames TEXT, deputy_id INT, used INT)",
		"CREATE TABLE forward (address VARCHAR(99), target TEXT)",
		"CREATE TABLE blocked (address VARCHAR(99))",
		"CREATE TABLE setting (name VARCHAR(99), value VARCHAR(99))",
		"CREATE VIEW mailbox AS SELECT p.id AS person_id, CONCAT(p.login, '@', z.name) AS mail FROM person p JOIN zone z ON z.id = p.zone_id")
}

func hostingTables() []string {
	return []string{"zone", "twin", "person", "forward", "blocked", "setting"}
}

func (s hostingSQL) store(h hosting) {
	s.t.Helper()
	statements := []string{"BEGIN"}
	for _, table := range hostingTables() {
		statements = append(statements, "DELETE FROM "+table)
	}
	insert := func(table string, cells ...string) {
		for i, cell := range cells {
			cells[i] = "'" + strings.ReplaceAll(cell, "'", "''") + "'"
		}
		statements = append(statements, "INSERT INTO "+table+" VALUES ("+strings.Join(cells, ", ")+")")
	}
	for _, domain := range h.domains {
		insert("zone", fmt.Sprint(domain.id), domain.name, flagCell(domain.isActive))
	}
	for _, twin := range h.twins {
		insert("twin", twin.name, h.domainOf(twin.baseID).name, fmt.Sprint(twin.baseID))
	}
	for _, user := range h.users {
		insert("person", fmt.Sprint(user.id), user.login, fmt.Sprint(user.domainID), h.domainOf(user.domainID).name, h.addressOf(user),
			user.target, flagCell(user.isActive), strings.Join(user.nicknames, ","), fmt.Sprint(user.deputyID), "0")
	}
	for _, forward := range h.forwards {
		insert("forward", forward.address, forward.target)
	}
	for _, address := range h.blocked {
		insert("blocked", address)
	}
	if len(h.domains) > 0 {
		insert("setting", "open", flagCell(h.isOpen))
	}
	s.exec(strings.Join(statements, ";\n") + ";\nCOMMIT")
}

func flagCell(isSet bool) string {
	if isSet {
		return "1"
	}
	return "0"
}

func (s hostingSQL) touch() error {
	return s.do("UPDATE person SET used = used + 1")
}

func (s hostingSQL) startWithData(h hosting) {
	s.start()
	s.store(h)
}

func (s hostingSQL) fileFor(account databaseAccount, query string) string {
	return fmt.Sprintf("hosts = %s\nuser = %s\npassword = %s\ndbname = %s\nquery = %s\n",
		s.address, account.name, account.password, s.database, query)
}

type hostingMariaDB struct {
	hostingSQL
	admin *sql.DB
}

func startHostingMariaDB(t *testing.T, layout sqlLayout) hostingMariaDB {
	server := startMariaDB(t)
	admin, err := sql.Open("mysql", "root@unix("+filepath.Join(server.dir, "sock")+")/mail?multiStatements=true")
	kit.Must(t, err)
	t.Cleanup(func() { admin.Close() })
	admin.SetMaxIdleConns(0) // The server is often restarted.
	server.answers = admin.Ping
	server.do = func(statements string) error {
		_, err := admin.Exec(statements)
		return err
	}

	if !usesMySQL() {
		server.args = append(server.args, fmt.Sprint("--max-password-errors=", maxFailedLogins))
		server.exec(fmt.Sprint("SET GLOBAL max_password_errors = ", maxFailedLogins))
	}
	server.exec("ALTER DATABASE mail COLLATE " + layout.collation)
	s := hostingMariaDB{hostingSQL: hostingSQL{sqlServer: server, database: "mail"}, admin: admin}
	s.createTables(layout)
	return s
}

func (s hostingMariaDB) addAccount(account databaseAccount, maxConnections int) {
	create := fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s' WITH MAX_USER_CONNECTIONS %d", account.name, account.password, maxConnections)
	if usesMySQL() {
		create += fmt.Sprintf(" FAILED_LOGIN_ATTEMPTS %d PASSWORD_LOCK_TIME UNBOUNDED", maxFailedLogins)
	}
	s.exec(create, "GRANT SELECT ON mail.* TO "+account.name)
}

func (s hostingMariaDB) setPassword(account databaseAccount) {
	s.exec(fmt.Sprintf("ALTER USER %s IDENTIFIED BY '%s'", account.name, account.password))
}

func (s hostingMariaDB) lock() (unlock func()) {
	conn, err := s.admin.Conn(s.t.Context())
	kit.Must(s.t, err)
	_, err = conn.ExecContext(s.t.Context(), "LOCK TABLES "+strings.Join(hostingTables(), " WRITE, ")+" WRITE")
	kit.Must(s.t, err)
	return func() { kit.Must(s.t, conn.Close()) }
}

func (s hostingMariaDB) stop() {
	s.kill()
}

type hostingPostgreSQL struct {
	hostingSQL
}

func startHostingPostgreSQL(t *testing.T, layout sqlLayout) hostingPostgreSQL {
	s := hostingPostgreSQL{hostingSQL: hostingSQL{sqlServer: startPostgreSQL(t), database: "postgres"}}
	s.answers = func() error { return s.do("SELECT 1") }
	s.do = func(statements string) error {
		conn, err := s.connect()
		if err != nil {
			return err
		}
		defer conn.Close(t.Context())
		_, err = conn.Exec(t.Context(), statements)
		return err
	}
	s.createTables(layout)
	s.exec("ALTER TABLE person ADD aliases TEXT[] GENERATED ALWAYS AS (string_to_array(nicknames, ',')) STORED")
	return s
}

func (s hostingPostgreSQL) connect() (*pgx.Conn, error) {
	address := url.URL{Scheme: "postgresql", User: url.UserPassword("mail", clitest.ServerPassword), Host: s.address, Path: s.database}
	return pgx.Connect(s.t.Context(), address.String())
}

func (s hostingPostgreSQL) addAccount(account databaseAccount, maxConnections int) {
	s.exec(fmt.Sprintf("CREATE USER %s PASSWORD '%s' CONNECTION LIMIT %d IN ROLE pg_read_all_data",
		account.name, account.password, maxConnections))
}

func (s hostingPostgreSQL) setPassword(account databaseAccount) {
	s.exec(fmt.Sprintf("ALTER USER %s PASSWORD '%s'", account.name, account.password))
}

func (s hostingPostgreSQL) lock() (unlock func()) {
	conn, err := s.connect()
	kit.Must(s.t, err)
	// The reader locks the tables in another order, so a wait for one of them could be a deadlock.
	testkit.Eventually(s.t, "the tables are locked", func() error {
		_, err := conn.Exec(s.t.Context(), "ROLLBACK; BEGIN; LOCK TABLE "+strings.Join(hostingTables(), ", ")+" NOWAIT")
		return err
	})
	return func() { kit.Must(s.t, conn.Close(s.t.Context())) }
}

// stop makes a fast shutdown. After SIGKILL, the server's remaining processes could prevent its next start.
func (s hostingPostgreSQL) stop() {
	kit.Must(s.t, s.cmd.Process.Signal(syscall.SIGINT))
	kit.Must(s.t, s.cmd.Wait())
	s.cmd = nil
}
