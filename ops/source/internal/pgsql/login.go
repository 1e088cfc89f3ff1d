package pgsql

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/tablecf"
)

// Open implements conn.Driver.
func (Driver) Open(ctx context.Context, file *tablecf.File, host string, notes *tablecf.Notes) (conn.Session, error) {
	config, err := newConfig(file, host)
	if err != nil {
		return nil, err
	}
	notes.AddSecrets(config.Password)

	rootsErr := useDefaultRoots(config, postfixHome) // The CAs of the system may still verify the server.

	var handshakes handshakeLog
	config.BuildFrontend = handshakes.newFrontend
	client, err := pgconn.ConnectConfig(ctx, &config.Config)
	if err != nil && isRefusal(err, handshakes.hasFailedProof()) {
		return nil, dberr.WithKind(dberr.ErrLoginRefused, err)
	}
	if err != nil {
		return nil, explainMissingRoots(err, rootsErr) // The error names the host.
	}

	s := &session{client: client, loginEncoding: client.ParameterStatus("client_encoding")}
	s.lookupEncoding = s.loginEncoding
	if file.IsForPostfixBefore(3, encodingSince) {
		s.lookupEncoding = "LATIN1" // Such a Postfix has no setting "encoding".
	}
	ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
	defer cancel()
	if err := s.prepare(ctx); err != nil {
		s.Close()
		return nil, fmt.Errorf("%s: prepare the session: %w", s.Address(), err)
	}
	return s, nil
}

// newConfig returns what a word of "hosts" means. It may be a URI, a host, or a directory with a socket.
func newConfig(file *tablecf.File, host string) (*pgx.ConnConfig, error) {
	config, err := parseConnectionString(connectionString(file, host))
	if err != nil {
		return nil, err
	}
	verifyLikeLibpq(config)
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, conn.ConnectTimeout)
	config.MaxProtocolMessageBodyLen = conn.MaxRowSize
	config.RuntimeParams["client_encoding"] = cmp.Or(file.Get("encoding"), defaultEncoding)

	// pgx sends the keywords of libpq that it does not know to the server, which refuses them by name. These change no answer.
	harmless := []string{
		"keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count", "tcp_user_timeout",
		"sslcompression", "fallback_application_name", "load_balance_hosts",
	}
	for _, name := range harmless {
		delete(config.RuntimeParams, name)
	}
	if config.RuntimeParams["gssencmode"] != "require" {
		delete(config.RuntimeParams, "gssencmode")
	}
	return config, nil
}

// connectionString returns libpq's connection string for a word of "hosts". As in PQsetdbLogin, dbname may be such a string itself. Then
// hosts, user and password override what it says.
func connectionString(file *tablecf.File, host string) string {
	if isURI(host) {
		return host
	}
	text := ""
	dbname := file.Get("dbname")
	if isURI(dbname) || strings.Contains(dbname, "=") {
		text = dbname
		dbname = ""
	}
	name, port := conn.SplitHost(host)
	text = withKeyword(text, "host", name)
	text = withKeyword(text, "port", port)
	text = withKeyword(text, "user", file.Get("user"))
	text = withKeyword(text, "password", file.Get("password"))
	return withKeyword(text, "dbname", dbname)
}

// hasOwnPassword reports whether a file has the user and the password for a word of "hosts".
func hasOwnPassword(file *tablecf.File, host string) bool {
	if !isURI(host) {
		return file.Get("user") != "" && file.Get("password") != ""
	}
	uri, err := url.Parse(host)
	if err != nil {
		return false
	}
	password, _ := uri.User.Password()
	return uri.User.Username() != "" && password != ""
}

// withKeyword returns a connection string in which a keyword has the given value, unless that is empty.
func withKeyword(text, keyword, value string) string {
	if value == "" {
		return text
	}
	if !isURI(text) {
		escaped := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value)
		return text + " " + keyword + "='" + escaped + "'"
	}

	separator := "?"
	if strings.Contains(text, "?") {
		separator = "&"
	}
	escaped := strings.ReplaceAll(url.QueryEscape(value), "+", "%20") // libpq takes a plus sign literally.
	return text + separator + keyword + "=" + escaped
}

func isURI(text string) bool {
	return strings.HasPrefix(text, "postgresql://") || strings.HasPrefix(text, "postgres://")
}
