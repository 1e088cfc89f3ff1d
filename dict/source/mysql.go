package source

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// Error numbers of MySQL and MariaDB.
const (
	erAccessDenied            = 1045
	erParseError              = 1064
	erSecureTransportRequired = 3159
)

// isMySQLError reports whether a server has answered with one of the given error numbers.
func isMySQLError(err error, numbers ...uint16) bool {
	serverErr, ok := errors.AsType[*mysql.MySQLError](err)
	return ok && slices.Contains(numbers, serverErr.Number)
}

// A mysqlSession is a session with a MySQL or MariaDB server.
type mysqlSession struct {
	db   *sql.DB
	conn *sql.Conn // the only one; db would log in again behind the back of the Pool
	host string

	limits       *accountLimits // nil before the first snapshot
	isInSnapshot bool
}

func (f *file) openMySQL(ctx context.Context, host string) (session, error) {
	db, err := f.connectMySQL(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", host, err)
	}
	conn, err := db.Conn(ctx)
	if err != nil {
		db.Close()
		return nil, fmt.Errorf("%s: %w", host, err)
	}
	return &mysqlSession{db: db, conn: conn, host: host}, nil
}

func (s *mysqlSession) ping(ctx context.Context) error { return s.conn.PingContext(ctx) }
func (s *mysqlSession) address() string                { return s.host }

func (s *mysqlSession) close() {
	s.conn.Close()
	s.db.Close()
}

func (s *mysqlSession) query(ctx context.Context, f *file, query string, add addFunc) error {
	if !s.isInSnapshot {
		before, _ := statementCounts(ctx, s.conn) // The query itself reports a broken connection.
		defer s.closeIfChanged(ctx, query, before)
	}
	return f.addRows(ctx, s.conn, query, add)
}

// connectMySQL logs in to the server that a word of "hosts" names.
func (f *file) connectMySQL(ctx context.Context, host string) (*sql.DB, error) {
	options, err := f.mysqlOptions()
	if err != nil {
		return nil, err
	}
	config, err := f.mysqlConfig(host, options)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if config.Net == "unix" {
		return logInToMySQL(ctx, config)
	}
	return f.logInOverTCP(ctx, config, options)
}

func logInToMySQL(ctx context.Context, config *mysql.Config) (*sql.DB, error) {
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	if err := db.PingContext(ctx); err != nil {
		db.Close()
		return nil, err
	}
	return db, nil
}

// mysqlConfig returns the connection settings for a word of "hosts", without TLS. The options fill in what the file leaves open.
func (f *file) mysqlConfig(host string, options mysqlOptions) (*mysql.Config, error) {
	config := mysql.NewConfig()
	config.Net, config.Addr = mysqlAddress(host, options)
	config.User = cmp.Or(f.settings["user"], options["user"])
	config.Passwd = f.settings["password"]
	config.DBName = f.settings["dbname"]
	config.Timeout = connectTimeout
	config.Logger = log.New(io.Discard, "", 0)

	// On a server with autocommit off, the first query would begin a transaction, and all later ones would see the same old rows.
	config.Params = map[string]string{"autocommit": "1"}

	// A server's sql_select_limit would silently truncate a query for all rows, while Postfix's queries stay below it.
	config.Params["sql_select_limit"] = "18446744073709551615"

	// If the file names a user but no option_file, the password in the system's my.cnf belongs to somebody else.
	if f.settings["user"] == "" || f.settings["option_file"] != "" {
		config.Passwd = cmp.Or(config.Passwd, options["password"])
		f.secrets = append(f.secrets, options["password"])
	}
	if charset := cmp.Or(f.settings["charset"], options["default-character-set"]); charset != "" && charset != "auto" {
		if err := config.Apply(mysql.Charset(charset, "")); err != nil {
			return nil, fmt.Errorf("charset: %w", err)
		}
	}
	return config, nil
}

// mysqlAddress returns the network and the address for a word of "hosts".
func mysqlAddress(host string, options mysqlOptions) (network, address string) {
	if path, ok := strings.CutPrefix(host, "unix:"); ok {
		return "unix", path
	}
	name, port := splitHost(host)
	if strings.EqualFold(name, "localhost") {
		name = cmp.Or(options["host"], "localhost") // Postfix leaves the choice to the client library.
	}
	if name == "localhost" {
		return "unix", cmp.Or(options["socket"], defaultMySQLSocket())
	}
	return "tcp", net.JoinHostPort(name, cmp.Or(port, options["port"], "3306"))
}

// defaultMySQLSocket returns the socket that is built into the client library on Debian, Red Hat, or SUSE and FreeBSD. The
// upstream default, /tmp/mysql.sock, is left out because any user could create it.
func defaultMySQLSocket() string {
	paths := []string{"/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock", "/var/run/mysql/mysql.sock"}
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return paths[0]
}

// addRows adds all rows of a query. Keys lose their trailing spaces if the server ignores those in comparisons, because Postfix
// then finds the row without them.
func (f *file) addRows(ctx context.Context, conn *sql.Conn, query string, add addFunc) error {
	// The server can only be asked about its spaces after the last row. So the rows wait, from the first that depends on the answer.
	var waiting [][][]byte
	err := f.queryDump(ctx, conn, query, func(row [][]byte) error {
		if waiting == nil && !bytes.HasSuffix(row[0], []byte(" ")) {
			return addValues(row[0], row[1:], add)
		}
		var kept [][]byte
		size := 0
		for _, cell := range row {
			kept = append(kept, bytes.Clone(cell))
			size += len(cell)
		}
		waiting = append(waiting, kept)
		f.received.Add(1)
		return f.memory.Check(int64(size))
	})
	if err != nil || waiting == nil {
		return err
	}

	ignoresSpaces, err := ignoresTrailingSpaces(ctx, conn, query, len(waiting[0]))
	if err != nil {
		return err
	}
	for _, row := range waiting {
		key := row[0]
		if ignoresSpaces {
			key = bytes.TrimRight(key, " ")
		}
		if err := addValues(key, row[1:], add); err != nil {
			return err
		}
	}
	return nil
}

// ignoresTrailingSpaces reports whether the server ignores trailing spaces when it compares the first column of a query. That
// depends on the column's collation, which the server does not send with the rows, so the server has to compare.
func ignoresTrailingSpaces(ctx context.Context, conn *sql.Conn, query string, columns int) (bool, error) {
	names := "k"
	for i := 1; i < columns; i++ {
		names += fmt.Sprintf(", v%d", i)
	}
	test := fmt.Sprintf("WITH d (%s) AS (\n%s\n) SELECT k = CONCAT(k, ' ') FROM d WHERE k IS NOT NULL LIMIT 1",
		names, strings.TrimRight(query, "; "))

	var ignored bool
	err := conn.QueryRowContext(ctx, test).Scan(&ignored)
	if isMySQLError(err, erParseError) {
		return true, nil // Servers that do not know WITH have only collations that ignore trailing spaces.
	}
	return ignored, err
}
