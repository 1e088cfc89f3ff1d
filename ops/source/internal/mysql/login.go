package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"

	gomysql "github.com/go-sql-driver/mysql"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/tablecf"
)

// noSelectLimit is the largest number of rows that the server can be asked for.
const noSelectLimit = "18446744073709551615"

// Open implements conn.Driver.
func (Driver) Open(ctx context.Context, file *tablecf.File, host string, notes *tablecf.Notes) (conn.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, conn.ConnectTimeout)
	defer cancel()

	client, err := logInToHost(ctx, file, host, notes)
	if err != nil && isRefusal(err) {
		err = dberr.WithKind(dberr.ErrLoginRefused, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", host, err)
	}

	s := &session{client: client, host: host}
	if err := s.prepare(ctx); err != nil {
		s.Close()
		if hasNumber(err, erMustChangePassword) {
			err = dberr.WithKind(dberr.ErrLoginRefused, err)
		}
		return nil, fmt.Errorf("%s: prepare the session: %w", host, err)
	}
	return s, nil
}

// logInToHost logs in to the server that a word of "hosts" names.
func logInToHost(ctx context.Context, file *tablecf.File, host string, notes *tablecf.Notes) (*client, error) {
	options, err := readOptions(file)
	if err != nil {
		return nil, err
	}
	config, err := newConfig(file, host, options)
	if err != nil {
		return nil, err
	}
	notes.AddSecrets(config.Passwd)
	if config.Net == "unix" {
		return logIn(ctx, config)
	}
	return logInOverTCP(ctx, config, readTLSSettings(file, options, notes), notes)
}

// A client is one logged-in connection.
type client struct {
	config *gomysql.Config // with which the login has worked
	socket *socket
	db     *sql.DB
	conn   *sql.Conn // the only one that is used, because db would log in again without regard for a locked account
}

func logIn(ctx context.Context, config *gomysql.Config) (*client, error) {
	c := &client{config: config.Clone(), socket: &socket{}}
	c.config.DialFunc = c.socket.dial
	connector, err := gomysql.NewConnector(c.config)
	if err != nil {
		return nil, err
	}
	c.db = sql.OpenDB(connector)
	c.conn, err = c.db.Conn(ctx)
	if err != nil {
		c.db.Close()
		return nil, err
	}
	return c, nil
}

func (c *client) close() {
	c.conn.Close()
	c.db.Close()
}

// newConfig returns the connection settings for a word of "hosts", without TLS. The options fill in what the file leaves open.
func newConfig(file *tablecf.File, host string, options options) (*gomysql.Config, error) {
	config := gomysql.NewConfig()
	config.Net, config.Addr = addressOf(host, options)
	config.User = cmp.Or(file.Get("user"), options["user"])
	config.Passwd = file.Get("password")
	config.DBName = file.Get("dbname")
	config.Timeout = conn.ConnectTimeout
	config.Logger = log.New(io.Discard, "", 0)
	config.Params = map[string]string{
		// With autocommit off, a query outside a transaction would begin one, and all later queries would see the same old rows.
		"autocommit": "1",

		// A server's own limit would silently truncate a query for all rows, while Postfix's queries stay below it.
		"sql_select_limit": noSelectLimit,
	}

	// If the file names a user but no option_file, the password in the system's my.cnf belongs to somebody else.
	if file.Get("user") == "" || file.Get("option_file") != "" {
		config.Passwd = cmp.Or(config.Passwd, options["password"])
	}
	if charset := characterSet(file, options); charset != "" && charset != "auto" {
		if err := config.Apply(gomysql.Charset(charset, "")); err != nil {
			return nil, fmt.Errorf("charset: %w", err)
		}
	}
	return config, nil
}

// Postfix sets defaultCharset for a file without the setting "charset", from release 3.charsetSince on.
const (
	defaultCharset = "utf8mb4"
	charsetSince   = 9
)

// characterSet returns the name that Postfix passes to SET NAMES, or "" if it keeps the default of its client library.
//
// From 3.9 on, Postfix always sets one, and so gets the server's default collation for it. On MySQL 8 and later, that is not the
// utf8mb4_general_ci of a plain login. The collation decides the comparisons that involve no column, or only converted ones.
func characterSet(file *tablecf.File, options options) string {
	if file.IsForPostfixBefore(3, charsetSince) {
		return cmp.Or(file.Get("charset"), options["default-character-set"])
	}
	return cmp.Or(file.Get("charset"), defaultCharset)
}

// addressOf returns the network and the address for a word of "hosts".
func addressOf(host string, options options) (network, address string) {
	if path, ok := strings.CutPrefix(host, "unix:"); ok {
		return "unix", path
	}
	name, port := conn.SplitHost(host)
	if strings.EqualFold(name, "localhost") {
		name = cmp.Or(options["host"], "localhost") // Postfix leaves the choice to the client library.
	}
	if name == "localhost" {
		return "unix", cmp.Or(options["socket"], defaultSocket())
	}
	return "tcp", net.JoinHostPort(name, cmp.Or(port, options["port"], "3306"))
}

// defaultSocket returns the socket that is built into the client library on Debian, Red Hat, or SUSE and FreeBSD. The upstream default,
// /tmp/mysql.sock, is left out because any user could create it.
func defaultSocket() string {
	paths := []string{"/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock", "/var/run/mysql/mysql.sock"}
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return paths[0]
}
