package source

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"postraft/dict/internal/database/queryshape"
)

// A pgsqlSession is a session with a PostgreSQL server.
type pgsqlSession struct {
	conn     *pgconn.PgConn
	encoding string // of the login

	limits       *accountLimits // nil before the first snapshot
	isInSnapshot bool
}

func (f *file) openPgSQL(ctx context.Context, host string) (session, error) {
	config, err := f.pgsqlConfig(host)
	if err != nil {
		return nil, err
	}
	f.secrets = append(f.secrets, config.Password)
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if err != nil {
		return nil, err // It names the host.
	}
	return &pgsqlSession{conn: conn, encoding: conn.ParameterStatus("client_encoding")}, nil
}

func (s *pgsqlSession) ping(ctx context.Context) error {
	return s.conn.Ping(ctx)
}

// address comes from the connection, because one URI may list several hosts.
func (s *pgsqlSession) address() string {
	return s.conn.Conn().RemoteAddr().String()
}

func (s *pgsqlSession) close() {
	ctx, cancel := context.WithTimeout(context.Background(), pingTimeout)
	defer cancel()
	s.conn.Close(ctx)
}

func (s *pgsqlSession) query(ctx context.Context, f *file, query string, add addFunc) error {
	encoding := s.encoding
	if f.settings["encoding"] == "" {
		encoding = "UTF8" // Read drops the setting if a row does not fit it.
	}
	encoding = s.encodingForAllRows(encoding)

	read := func(results *pgconn.MultiResultReader) error { return f.addResults(results, add) }
	if s.isInSnapshot {
		return s.runInSnapshot(ctx, encoding, withSavepoint(query), read)
	}
	return s.runAndRollBack(ctx, "BEGIN; "+setEncoding(encoding), query, read)
}

// encodingForAllRows returns the wanted encoding, unless the server converts nothing. Such a server only validates, and one bad row would
// abort the whole query.
func (s *pgsqlSession) encodingForAllRows(wanted string) string {
	if s.conn.ParameterStatus("server_encoding") == "SQL_ASCII" {
		return "SQL_ASCII"
	}
	return wanted
}

// runAndRollBack runs a query in a transaction that is rolled back, so that settings and temporary tables do not reach the next reading.
// Resetting the session would do that too, but behind a pooler such as PgBouncer, other clients share the session.
func (s *pgsqlSession) runAndRollBack(ctx context.Context, begin, query string, read func(*pgconn.MultiResultReader) error) error {
	err := read(s.conn.Exec(ctx, begin+";\n"+query+"\n; ROLLBACK"))
	if !s.conn.IsBusy() && s.conn.TxStatus() == inFailedTransaction {
		// The server has skipped the statements after the error. If this fails too, the session is closed below.
		_ = s.conn.Exec(ctx, "ROLLBACK").Close()
	}
	if s.conn.IsBusy() || s.conn.TxStatus() != outsideTransaction || queryshape.MayChangeSession(query, queryshape.PostgreSQL) {
		s.close()
	}
	return err
}

// addResults adds the rows of a query. The query may have further statements that return no entries, such as SET.
func (f *file) addResults(results *pgconn.MultiResultReader, add addFunc) error {
	found := false
	for results.NextResult() {
		rows := results.ResultReader()
		columns := rows.FieldDescriptions()
		hasEntries := len(columns) >= 2
		if found && hasEntries {
			f.notice(severalResults)
			hasEntries = false
		}
		found = found || hasEntries
		for hasEntries && rows.NextRow() {
			row := rows.Values()
			key := row[0]
			if columns[0].DataTypeOID == pgtype.BPCharOID { // CHAR(n): the server ignores the blanks at its end
				key = bytes.TrimRight(key, " ")
			}
			if err := addValues(key, row[1:], add); err != nil {
				return err
			}
		}
		if _, err := rows.Close(); err != nil {
			results.Close() // This keeps the connection usable.
			return err
		}
	}
	if err := results.Close(); err != nil || found {
		return err
	}
	return errOneColumn
}

// pgsqlConfig returns what a word of hosts means: a URI, a host, or a directory with a socket.
func (f *file) pgsqlConfig(host string) (*pgx.ConnConfig, error) {
	config, err := parseConnectionString(f.connectionString(host))
	if err != nil {
		return nil, err
	}
	verifyLikeLibpq(config)
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
	// pgx sends the keywords of libpq that it does not know to the server, which refuses them by name. These change no answer.
	for _, name := range []string{"keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count", "tcp_user_timeout",
		"sslcompression", "fallback_application_name", "load_balance_hosts"} {
		delete(config.RuntimeParams, name)
	}
	if config.RuntimeParams["gssencmode"] != "require" {
		delete(config.RuntimeParams, "gssencmode")
	}
	config.RuntimeParams["client_encoding"] = cmp.Or(f.settings["encoding"], "UTF8")
	return config, nil
}

// connectionString returns libpq's connection string for a word of hosts. As in PQsetdbLogin, dbname may be such a string
// itself. Then hosts, user and password override what it says.
func (f *file) connectionString(host string) string {
	if isPgURI(host) {
		return host
	}
	name, port := splitHost(host)
	text, dbname := "", f.settings["dbname"]
	if isPgURI(dbname) || strings.Contains(dbname, "=") {
		text, dbname = dbname, ""
	}
	for _, setting := range [][2]string{{"host", name}, {"port", port}, {"user", f.settings["user"]},
		{"password", f.settings["password"]}, {"dbname", dbname}} {
		text = withKeyword(text, setting[0], setting[1])
	}
	return text
}

// withKeyword returns a connection string in which a keyword has the given value, unless that is empty.
func withKeyword(text, keyword, value string) string {
	switch {
	case value == "":
		return text
	case isPgURI(text):
		separator := "?"
		if strings.Contains(text, "?") {
			separator = "&"
		}
		return text + separator + keyword + "=" + strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
	default:
		return text + " " + keyword + "='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value) + "'"
	}
}

// isUnconvertible reports whether the client's encoding lacks a character of a row.
func isUnconvertible(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == "22P05" // untranslatable_character
}

func isPgURI(text string) bool {
	return strings.HasPrefix(text, "postgresql://") || strings.HasPrefix(text, "postgres://")
}
