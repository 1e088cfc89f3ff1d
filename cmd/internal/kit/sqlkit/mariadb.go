package sqlkit

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "github.com/go-sql-driver/mysql" // registers the driver "mysql"

	"postraft/cmd/internal/kit"
	"postraft/ops/opstest/servertest"
)

// createAccounts runs at each start of the server. Its argument is the escaped password.
const createAccounts = `CREATE DATABASE IF NOT EXISTS mail;
CREATE USER IF NOT EXISTS mail IDENTIFIED BY '%[1]s';
CREATE USER IF NOT EXISTS strict IDENTIFIED BY '%[1]s' REQUIRE SSL;
GRANT ALL ON mail.* TO mail, strict;
GRANT ALL ON other.* TO mail;
`

// NewMariaDB returns a server with MariaDB's default settings, which has not been started. It has no system tables, so it runs only with
// --skip-grant-tables. That suits a benchmark. Tests want StartMariaDB.
func NewMariaDB(t testing.TB, config servertest.Config) *servertest.Server {
	t.Helper()
	server := servertest.New(t, servertest.FindProgram(t, MariaDBProgram()), config)
	server.Args = []string{
		"--no-defaults",
		"--datadir=" + server.Dir,
		"--tmpdir=" + server.Dir, // A server that starts deletes all temporary tables that it finds, also those of other servers.
	}
	return server
}

// StartMariaDB starts a server with the empty database "mail", and the accounts "mail" and "strict". The second account requires TLS. The
// server listens on its Address, and on the socket "sock" in its directory, where root needs no password.
func StartMariaDB(t testing.TB) *Database {
	t.Helper()
	server := NewMariaDB(t, unprivilegedInMemory(t))
	server.Args = append(server.Args, "--innodb-flush-log-at-trx-commit=1")
	if UsesMySQL() {
		server.Args = append(server.Args, mySQLOptions()...)
		initMySQL(server)
	} else {
		server.Args = append(server.Args, mariaDBOptions()...)
		mariaDBTemplate.install(server, initMariaDB)
	}

	password := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(servertest.Password)
	server.Args = append(server.Args,
		"--socket="+filepath.Join(server.Dir, "sock"),
		"--bind-address=127.0.0.1",
		"--port="+server.Port(),
		"--init-file="+server.WriteFile("init.sql", fmt.Sprintf(createAccounts, password)))

	client, err := sql.Open("mysql", "mail:"+servertest.Password+"@tcp("+server.Address+")/mail")
	kit.Must(t, err)
	t.Cleanup(func() { client.Close() })
	return startDatabase(server, func(statement string) error {
		_, err := client.Exec(statement)
		return err
	})
}

func mariaDBOptions() []string {
	return []string{
		"--innodb-log-file-size=8M",
		"--skip-ssl", // From version 11.4 on, the server would offer TLS with a certificate of its own.
	}
}

func mySQLOptions() []string {
	return []string{
		"--innodb-redo-log-capacity=8M",
		"--skip-log-bin",
		"--skip-performance-schema",
		"--loose-skip-mysqlx",
		"--skip-auto-generate-certs",
		"--cte-max-recursion-depth=10000000", // Tests generate large tables with recursive queries.
	}
}

func initMySQL(server *servertest.Server) {
	server.T.Helper()
	server.RunTool(nil, server.Program, slices.Concat(server.Args, []string{"--initialize-insecure"})...)
}

func initMariaDB(server *servertest.Server) {
	server.T.Helper()
	script := strings.NewReader(MariaDBBootstrapScript(server.T))
	server.RunTool(script, server.Program, slices.Concat(server.Args, []string{"--bootstrap"})...)
}

// MariaDBBootstrapScript returns the input with which "mariadbd --bootstrap" creates its system tables.
func MariaDBBootstrapScript(t testing.TB) string {
	t.Helper()
	prefix := "/usr/share/mariadb/mariadb_system_tables"
	if _, err := os.Stat(prefix + ".sql"); err != nil {
		prefix = "/usr/share/mysql/mysql_system_tables" // before MariaDB 11
	}
	schema := kit.ReadText(t, prefix+".sql")
	rows := kit.ReadText(t, prefix+"_data.sql")
	return "CREATE DATABASE mysql;\nUSE mysql;\nSET @auth_root_socket=NULL;\n" + schema + rows
}
