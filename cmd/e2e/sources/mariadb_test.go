package sources

// This file starts MariaDB. Under "make newest-servers", MySQL takes its place, so the tests must use the SQL that both understand.

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/go-sql-driver/mysql"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
)

func usesMySQL() bool {
	return os.Getenv(newestServersVariable) != ""
}

// startMariaDB starts a server with the accounts mail and strict. The second one needs TLS.
func startMariaDB(t *testing.T) *sqlServer {
	t.Helper()
	s := &sqlServer{server: newServer(t, newestOr("mysqld", "/usr/sbin/mariadbd"))}
	s.args = append(s.args, "--no-defaults", "--datadir="+s.dir, "--innodb-flush-log-at-trx-commit=1")
	s.args = append(s.args, "--tmpdir="+s.dir) // a server that starts deletes the temporary tables that it finds
	if usesMySQL() {
		s.initMySQL()
	} else {
		s.initMariaDB()
	}

	password := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(clitest.ServerPassword)
	init := s.write("init.sql", "CREATE DATABASE IF NOT EXISTS mail;\n"+
		"CREATE USER IF NOT EXISTS mail IDENTIFIED BY '"+password+"';\n"+
		"CREATE USER IF NOT EXISTS strict IDENTIFIED BY '"+password+"' REQUIRE SSL;\n"+
		"GRANT ALL ON mail.* TO mail, strict;\n"+
		"GRANT ALL ON other.* TO mail;\n")
	s.args = append(s.args, "--socket="+filepath.Join(s.dir, "sock"), "--bind-address=127.0.0.1", "--port="+s.port(), "--init-file="+init)
	db, err := sql.Open("mysql", "mail:"+clitest.ServerPassword+"@tcp("+s.address+")/mail")
	kit.Must(t, err)
	t.Cleanup(func() { db.Close() })
	s.startWith(func(statement string) error {
		_, err := db.Exec(statement)
		return err
	})
	return s
}

func (s *server) initMariaDB() {
	s.t.Helper()
	s.args = append(s.args, "--innodb-log-file-size=8M")
	s.args = append(s.args, "--skip-ssl") // From version 11.4 on, the server would offer TLS with a certificate of its own.
	emptyMariaDB.install(s, func() {
		text := "CREATE DATABASE mysql;\nUSE mysql;\nSET @auth_root_socket=NULL;\n"
		for _, path := range systemTableScripts() {
			text += string(clitest.ReadFile(s.t, path))
		}
		s.run(strings.NewReader(text), append(s.args, "--bootstrap")...)
	})
}

// systemTableScripts returns the SQL files that create and fill MariaDB's own tables. Version 11 has renamed them.
func systemTableScripts() []string {
	prefix := "/usr/share/mariadb/mariadb_system_tables"
	if _, err := os.Stat(prefix + ".sql"); err != nil {
		prefix = "/usr/share/mysql/mysql_system_tables"
	}
	return []string{prefix + ".sql", prefix + "_data.sql"}
}

func (s *server) initMySQL() {
	s.t.Helper()
	s.args = append(s.args, "--innodb-redo-log-capacity=8M", "--skip-log-bin", "--skip-performance-schema", "--loose-skip-mysqlx",
		"--skip-auto-generate-certs", "--cte-max-recursion-depth=10000000")
	s.run(nil, append(s.args, "--initialize-insecure")...)
}

// mariaDBSequence returns a table whose column seq counts from 1.
func mariaDBSequence(count int) string {
	if usesMySQL() {
		return fmt.Sprintf("(WITH RECURSIVE n (seq) AS (SELECT 1 UNION ALL SELECT seq + 1 FROM n WHERE seq < %d) TABLE n) numbers", count)
	}
	return fmt.Sprint("seq_1_to_", count)
}
