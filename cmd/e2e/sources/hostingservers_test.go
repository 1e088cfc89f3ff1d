package sources

// This file stores a hosting on MariaDB or PostgreSQL, and does to these servers what their administrators do.

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/cmd/internal/kit/sqlkit"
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

	// stop ends the server, and Start starts it with the same data.
	stop()
	Start()

	// startWithData starts the stopped server with other data. No client sees a part of it.
	startWithData(hosting)

	// ChangePort gives the stopped server another port, which hostAndPort returns from then on.
	ChangePort()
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

// A hostingSQL has what MariaDB and PostgreSQL have in common. Its function Do runs several statements as the administrator.
type hostingSQL struct {
	*sqlkit.Database
	database string
}

func (s hostingSQL) createTables(layout sqlLayout) {
	s.Exec(
		"CREATE TABLE zone (id INT PRIMARY KEY, name VARCHAR(99), is_on INT)",
		"CREATE TABLE twin (name VARCHAR(99), base VARCHAR(99), zone_id INT)",
		"CREATE TABLE person (id INT PRIMARY KEY, login VARCHAR(99), zone_id INT, domain VARCHAR(99), address VARCHAR(99), "+
			layout.targetColumn+" TEXT, is_on INT, nicknames TEXT, deputy_id INT, used INT)",
		"CREATE TABLE forward (address VARCHAR(99), target TEXT)",
		"CREATE TABLE blocked (address VARCHAR(99))",
		"CREATE TABLE setting (name VARCHAR(99), value VARCHAR(99))",
		"CREATE VIEW mailbox AS SELECT p.id AS person_id, CONCAT(p.login, '@', z.name) AS mail FROM person p JOIN zone z ON z.id = p.zone_id")
}

func (s hostingSQL) hostAndPort() string {
	return s.Address
}

func hostingTables() []string {
	return []string{"zone", "twin", "person", "forward", "blocked", "setting"}
}

func (s hostingSQL) store(h hosting) {
	s.T.Helper()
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
	s.Exec(strings.Join(statements, ";\n") + ";\nCOMMIT")
}

func flagCell(isSet bool) string {
	if isSet {
		return "1"
	}
	return "0"
}

func (s hostingSQL) touch() error {
	return s.Do("UPDATE person SET used = used + 1")
}

func (s hostingSQL) startWithData(h hosting) {
	s.Start()
	s.store(h)
}

func (s hostingSQL) fileFor(account databaseAccount, query string) string {
	return fmt.Sprintf("hosts = %s\nuser = %s\npassword = %s\ndbname = %s\nquery = %s\n",
		s.Address, account.name, account.password, s.database, query)
}

type hostingMariaDB struct {
	hostingSQL
	admin *sql.DB
}

func startHostingMariaDB(t *testing.T, layout sqlLayout) hostingMariaDB {
	server := sqlkit.StartMariaDB(t)
	admin, err := sql.Open("mysql", "root@unix("+filepath.Join(server.Dir, "sock")+")/mail?multiStatements=true")
	kit.Must(t, err)
	t.Cleanup(func() { admin.Close() })
	admin.SetMaxIdleConns(0) // The server is often restarted.
	server.Ping = admin.Ping
	server.Do = func(statements string) error {
		_, err := admin.Exec(statements)
		return err
	}

	if !sqlkit.UsesMySQL() {
		server.Args = append(server.Args, fmt.Sprint("--max-password-errors=", maxFailedLogins))
		server.Exec(fmt.Sprint("SET GLOBAL max_password_errors = ", maxFailedLogins))
	}
	server.Exec("ALTER DATABASE mail COLLATE " + layout.collation)
	s := hostingMariaDB{hostingSQL: hostingSQL{Database: server, database: "mail"}, admin: admin}
	s.createTables(layout)
	return s
}

func (s hostingMariaDB) addAccount(account databaseAccount, maxConnections int) {
	create := fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s' WITH MAX_USER_CONNECTIONS %d", account.name, account.password, maxConnections)
	if sqlkit.UsesMySQL() {
		create += fmt.Sprintf(" FAILED_LOGIN_ATTEMPTS %d PASSWORD_LOCK_TIME UNBOUNDED", maxFailedLogins)
	}
	s.Exec(create, "GRANT SELECT ON mail.* TO "+account.name)
}

func (s hostingMariaDB) setPassword(account databaseAccount) {
	s.Exec(fmt.Sprintf("ALTER USER %s IDENTIFIED BY '%s'", account.name, account.password))
}

func (s hostingMariaDB) lock() (unlock func()) {
	conn, err := s.admin.Conn(s.T.Context())
	kit.Must(s.T, err)
	_, err = conn.ExecContext(s.T.Context(), "LOCK TABLES "+strings.Join(hostingTables(), " WRITE, ")+" WRITE")
	kit.Must(s.T, err)
	return func() { kit.Must(s.T, conn.Close()) }
}

func (s hostingMariaDB) stop() {
	s.Kill()
}

type hostingPostgreSQL struct {
	hostingSQL
}

func startHostingPostgreSQL(t *testing.T, layout sqlLayout) hostingPostgreSQL {
	s := hostingPostgreSQL{hostingSQL: hostingSQL{Database: sqlkit.StartPostgreSQL(t), database: "postgres"}}
	s.createTables(layout)
	s.Exec("ALTER TABLE person ADD aliases TEXT[] GENERATED ALWAYS AS (string_to_array(nicknames, ',')) STORED")
	return s
}

func (s hostingPostgreSQL) addAccount(account databaseAccount, maxConnections int) {
	s.Exec(fmt.Sprintf("CREATE USER %s PASSWORD '%s' CONNECTION LIMIT %d IN ROLE pg_read_all_data",
		account.name, account.password, maxConnections))
}

func (s hostingPostgreSQL) setPassword(account databaseAccount) {
	s.Exec(fmt.Sprintf("ALTER USER %s PASSWORD '%s'", account.name, account.password))
}

func (s hostingPostgreSQL) lock() (unlock func()) {
	conn, err := sqlkit.ConnectPostgreSQL(s.Server)
	kit.Must(s.T, err)
	// The reader locks the tables in another order, so a wait for one of them could be a deadlock.
	testkit.Eventually(s.T, "the tables are locked", func() error {
		_, err := conn.Exec(s.T.Context(), "ROLLBACK; BEGIN; LOCK TABLE "+strings.Join(hostingTables(), ", ")+" NOWAIT")
		return err
	})
	return func() { kit.Must(s.T, conn.Close(s.T.Context())) }
}

// stop makes a fast shutdown. After SIGKILL, the server's remaining processes could prevent its next start.
func (s hostingPostgreSQL) stop() {
	s.Stop(syscall.SIGINT)
}
