package sqlkit

import (
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"postraft/cmd/internal/kit"
	"postraft/ops/opstest/servertest"
)

// StartPostgreSQL starts a server whose superuser is "mail", with the empty database "postgres". The server listens on its Address, and on
// a socket in its directory, which Postfix reaches with "hosts = unix:DIRECTORY".
func StartPostgreSQL(t testing.TB) *Database {
	t.Helper()
	program := servertest.FindProgram(t, PostgreSQLProgram())
	server := servertest.New(t, program, unprivilegedInMemory(t))
	postgreSQLTemplate.install(server, initPostgreSQL)
	server.Args = []string{
		"-D", postgreSQLDataDir(server),
		"-k", server.Dir,
		"-c", "listen_addresses=127.0.0.1",
		"-c", "port=" + server.Port(),
		"-c", "fsync=off",
		"-c", "dynamic_shared_memory_type=mmap", // Otherwise a killed server leaves files in /dev/shm.
	}

	// The name of the socket ends with the port, but Postfix knows only the default one there.
	kit.Must(t, os.Symlink(".s.PGSQL."+server.Port(), filepath.Join(server.Dir, ".s.PGSQL.5432")))

	return startDatabase(server, func(statement string) error {
		conn, err := ConnectPostgreSQL(server)
		if err != nil {
			return err
		}
		defer conn.Close(t.Context())
		_, err = conn.Exec(t.Context(), statement)
		return err
	})
}

// ConnectPostgreSQL opens a session of the superuser. The caller must close it.
func ConnectPostgreSQL(server *servertest.Server) (*pgx.Conn, error) {
	address := url.URL{
		Scheme: "postgresql",
		User:   url.UserPassword("mail", servertest.Password),
		Host:   server.Address,
		Path:   "postgres",
	}
	return pgx.Connect(server.T.Context(), address.String())
}

func initPostgreSQL(server *servertest.Server) {
	server.T.Helper()
	initdb := filepath.Join(filepath.Dir(server.Program), "initdb")
	server.RunTool(nil, initdb,
		"--pgdata", postgreSQLDataDir(server),
		"--no-sync",
		"--auth", "scram-sha-256",
		"--username", "mail",
		"--pwfile", server.WriteFile("password", servertest.Password+"\n"),
		"--locale", "C",
		"--encoding", "UTF8")
}

func postgreSQLDataDir(server *servertest.Server) string {
	return filepath.Join(server.Dir, "data")
}
