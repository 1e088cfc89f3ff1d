package source

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/go-sql-driver/mysql"
)

// readMySQL reads the rows of dump_query. As in mysql_table(5), the first column is the key, and each other column a value.
func readMySQL(ctx context.Context, f *file, add addFunc) error {
	isLocal := func(host string) bool {
		name, _ := splitHost(host)
		return isSocket(host) || strings.EqualFold(name, "localhost")
	}
	return f.readHosts(isLocal, add, func(host string, add addFunc) error {
		config, err := f.mysqlConfig(host)
		if err != nil {
			return err
		}
		connector, err := mysql.NewConnector(config)
		if err != nil {
			return err
		}
		db := sql.OpenDB(connector)
		defer db.Close()
		login, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		if err = db.PingContext(login); err == nil {
			err = f.addRows(ctx, db, add)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", host, err)
		}
		return nil
	})
}

// mysqlConfig returns what a word of hosts means. The option files fill in what f leaves open.
func (f *file) mysqlConfig(host string) (*mysql.Config, error) {
	options, err := f.mysqlOptions()
	if err != nil {
		return nil, err
	}
	c := mysql.NewConfig()
	c.User, c.Passwd = cmp.Or(f.settings["user"], options["user"]), f.settings["password"]
	if f.settings["user"] == "" || f.settings["option_file"] != "" { // else the options have the password of another user
		c.Passwd = cmp.Or(c.Passwd, options["password"])
		f.secrets = append(f.secrets, options["password"])
	}
	c.DBName, c.Timeout, c.Logger = f.settings["dbname"], connectTimeout, log.New(io.Discard, "", 0)
	if charset := f.settings["charset"]; charset != "" {
		if err := c.Apply(mysql.Charset(charset, "")); err != nil {
			return nil, fmt.Errorf("charset: %w", err)
		}
	}
	if path, ok := strings.CutPrefix(host, "unix:"); ok {
		c.Net, c.Addr = "unix", path
		return c, nil
	}
	name, port := splitHost(host)
	if strings.EqualFold(name, "localhost") { // Postfix leaves the choice to the client library
		name = cmp.Or(options["host"], "localhost")
	}
	if name == "localhost" {
		c.Net, c.Addr = "unix", cmp.Or(options["socket"], mysqlSocket())
		return c, nil
	}
	c.Net, c.Addr = "tcp", net.JoinHostPort(name, cmp.Or(port, options["port"], "3306"))
	return c, f.setMySQLTLS(c, name, options)
}

// mysqlSocket returns the socket that is built into the client library on Debian, Red Hat, or SUSE and FreeBSD. The library's
// /tmp/mysql.sock is not among them, because every user can make that.
func mysqlSocket() string {
	paths := []string{"/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock", "/var/run/mysql/mysql.sock"}
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return paths[0]
}

// setMySQLTLS turns TLS on if f or the options have any setting for it. Go chooses the cipher, whatever tls_ciphers says.
func (f *file) setMySQLTLS(c *mysql.Config, host string, options mysqlOptions) (err error) {
	mode := strings.ToLower(options["ssl-mode"])
	verify := f.isYes("tls_verify_cert") || options.isOn("ssl-verify-server-cert") || mode == "verify_identity"
	wanted := verify || options.isOn("ssl") || mode == "required"
	merged := file{settings: map[string]string{}}
	for name, option := range map[string]string{"tls_CAfile": "ssl-ca", "tls_CApath": "ssl-capath", "tls_cert_file": "ssl-cert",
		"tls_key_file": "ssl-key", "tls_ciphers": "ssl-cipher"} {
		merged.settings[name] = cmp.Or(f.settings[name], options[option])
		wanted = wanted || merged.settings[name] != ""
	}
	if !wanted {
		return nil
	}
	if merged.settings["tls_ciphers"] != "" {
		f.notice("tls_ciphers (or ssl-cipher in my.cnf) only turns TLS on: the source chooses the cipher")
	}
	for _, option := range []string{"ssl-crl", "ssl-crlpath", "tls-version"} {
		if options[option] != "" {
			f.notice("%s in my.cnf has no effect", option)
		}
	}
	if f.settings["tls_cert_file"]+f.settings["option_file"] == "" { // the key in the system's my.cnf may be for root alone
		if _, err := merged.tls("", "tls_cert_file", "tls_key_file", host, verify); err != nil {
			f.notice("ssl-cert in my.cnf has no effect: %v", err)
			delete(merged.settings, "tls_cert_file")
		}
	}
	if c.TLS, err = merged.tls("tls_CAfile", "tls_cert_file", "tls_key_file", host, verify); err != nil {
		return err
	}
	// MariaDB's client goes on in plain text if the server has no TLS, so such files are in use.
	c.AllowFallbackToPlaintext = !verify && mode != "required" && mode != "verify_ca" &&
		f.settings["tls_CAfile"]+f.settings["tls_cert_file"] == ""
	dir := merged.settings["tls_CApath"]
	if dir == "" {
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("tls_CApath: %w", err)
	}
	c.TLS.RootCAs = cmp.Or(c.TLS.RootCAs, x509.NewCertPool())
	c.TLS.VerifyConnection = verifySigner(c.TLS.RootCAs)
	for _, entry := range entries {
		if text, err := os.ReadFile(filepath.Join(dir, entry.Name())); err == nil { // private keys may be there too
			c.TLS.RootCAs.AppendCertsFromPEM(text)
		}
	}
	return nil
}

// addRows adds all rows of dump_query. The slices are valid only during the call of add. Keys lose the blanks at their end if
// the server ignores these when it compares: Postfix asks for a key without them, and finds the row.
func (f *file) addRows(ctx context.Context, db *sql.DB, add addFunc) error {
	query := f.settings["dump_query"]
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return err
	}
	if len(columns) < 2 {
		return errOneColumn
	}
	row, into := make([]sql.RawBytes, len(columns)), make([]any, len(columns))
	for i := range row {
		into[i] = &row[i]
	}
	ignored := sync.OnceValues(func() (bool, error) { return ignoresBlanks(ctx, db, query, len(columns)) })
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return err
		}
		key := []byte(row[0])
		if short := bytes.TrimRight(key, " "); len(short) < len(key) {
			if yes, err := ignored(); err != nil {
				return err
			} else if yes {
				key = short
			}
		}
		for _, value := range row[1:] {
			if err := add(key, value); err != nil {
				return err
			}
		}
	}
	for rows.NextResultSet() { // this also finds the error of a procedure that fails after its rows
		f.notice(severalResults)
	}
	return rows.Err()
}

// syntaxError is the number of MySQL's ER_PARSE_ERROR.
const syntaxError = 1064

// ignoresBlanks reports whether the server ignores blanks at the end when it compares the first column of a query. That depends
// on the collation of the column, which the server does not send with the rows. So ignoresBlanks lets the server compare.
func ignoresBlanks(ctx context.Context, db *sql.DB, query string, columns int) (ignored bool, err error) {
	names := "k"
	for i := 1; i < columns; i++ {
		names += fmt.Sprintf(", v%d", i)
	}
	err = db.QueryRowContext(ctx, "WITH d ("+names+") AS (\n"+strings.TrimRight(query, "; ")+"\n) "+
		"SELECT k = CONCAT(k, ' ') FROM d WHERE k IS NOT NULL LIMIT 1").Scan(&ignored)
	var refused *mysql.MySQLError
	if errors.As(err, &refused) && refused.Number == syntaxError {
		return true, nil // servers that do not know WITH have only collations that ignore these blanks
	}
	return ignored, err
}
