// Package sqlkit starts MariaDB and PostgreSQL for tests. A test is skipped if its server is not installed.
//
//	db := sqlkit.StartPostgreSQL(t)
//	db.Exec("CREATE TABLE alias (address text, target text)")
//
// Both servers have the account "mail" with servertest.Password. They keep their data in memory, and do not run as root.
//
// "make newest-servers" replaces Debian's servers with the latest PostgreSQL and with MySQL. The tests must therefore use SQL that both
// MariaDB and MySQL understand, or ask UsesMySQL.
package sqlkit

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/ops/opstest/servertest"
)

// A Database is an SQL server with a client.
type Database struct {
	*servertest.Server

	// Do runs a statement as the account "mail". A test that needs other rights may replace it.
	Do func(statement string) error
}

// Exec runs statements that must succeed.
func (db *Database) Exec(statements ...string) {
	db.T.Helper()
	for _, statement := range statements {
		if err := db.Do(statement); err != nil {
			db.T.Fatalf("%s: %v", statement, err)
		}
	}
}

// startDatabase starts a server, and waits until the client do can use it.
func startDatabase(server *servertest.Server, do func(statement string) error) *Database {
	server.T.Helper()
	server.Ping = func() error { return do("SELECT 1") }
	server.Start()
	return &Database{Server: server, Do: do}
}

// unprivilegedInMemory returns the place of a test's server.
func unprivilegedInMemory(t testing.TB) servertest.Config {
	return servertest.Config{Dir: kit.MemoryDir(t), User: "nobody"}
}

// newestServersDir returns the directory with the programs that "make newest-servers" tests, or "" in any other run.
func newestServersDir() string {
	return os.Getenv("TEST_NEWEST_SERVERS")
}

// UsesMySQL reports whether MySQL takes the place of MariaDB in this run.
func UsesMySQL() bool {
	return newestServersDir() != ""
}

// MariaDBProgram returns the path of the server that StartMariaDB runs.
func MariaDBProgram() string {
	if dir := newestServersDir(); dir != "" {
		return filepath.Join(dir, "mysqld")
	}
	return "/usr/sbin/mariadbd"
}

// PostgreSQLProgram returns the path of the server that StartPostgreSQL runs, as a pattern for servertest.FindProgram.
func PostgreSQLProgram() string {
	if dir := newestServersDir(); dir != "" {
		return filepath.Join(dir, "postgres")
	}
	return "/usr/lib/postgresql/*/bin/postgres"
}
