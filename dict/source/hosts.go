package source

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The file of an SQL or LDAP source lists hosts with the same data. This file finds one that answers, in the same way for all kinds of
// servers. For what is remembered between readings, see pool.go.

const (
	// connectTimeout is the time that a host has to accept the login. After that, the next one is tried.
	connectTimeout = 10 * time.Second

	// pingTimeout is the time that a host has to answer on an idle connection.
	pingTimeout = 3 * time.Second
)

// errUnreachable marks a failure to connect that is no ErrLoginRefused.
var errUnreachable = errors.New("the server cannot be reached")

// A session is the part of a connection that depends on the kind of server.
type session interface {
	// ping returns nil if the session is ready for another reading. It returns when ctx ends.
	ping(ctx context.Context) error

	// address names the server. It has no password.
	address() string

	close()
}

// A login has the settings with which connections are opened. It is never modified.
type login struct {
	kind     string
	settings map[string]string
}

// A connection is a session with one host. Only one reading uses it at a time.
type connection struct {
	session
	login  login
	host   string // a word of the file, which may be a URI with a password
	opened time.Time
	maxAge time.Duration

	names     []string // the host names in host
	addresses []string // of the names, just before the login

	// These come from the login, and apply to each reading that uses the connection; see file.
	notices []string
	secrets []string
}

func (l login) equal(other login) bool {
	return l.key() == other.key()
}

// key returns the settings that decide whom a connection reaches, as whom, and in which encoding.
func (l login) key() string {
	parts := append([]string{l.kind}, l.hosts()...)
	for _, name := range sortedKeys(l.settings) {
		if isLoginSetting(name) && l.settings[name] != "" {
			parts = append(parts, name, l.settings[name])
		}
	}
	return fmt.Sprintf("%q", parts)
}

func isLoginSetting(name string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	return slices.ContainsFunc([]string{"tls_", "sasl_", "option_", "bind"}, hasPrefix) ||
		slices.Contains([]string{"user", "password", "dbname", "charset", "encoding", "server_port", "start_tls"}, name)
}

// hosts returns the hosts in the order of preference.
func (l login) hosts() []string {
	f := newFile(l)
	if l.kind == kindLDAP {
		return f.words("server_host", "localhost")
	}
	return f.sqlHosts()
}

// connect logs in to a host. An error names the host.
func (l login) connect(ctx context.Context, host string) (*connection, error) {
	f := newFile(l)
	names := f.hostNames(host)
	addresses, _ := resolve(ctx, names) // The login reports a name that does not resolve.
	opened, err := f.openSession(ctx, host)
	if err != nil && isRefusal(l.kind, err) {
		return nil, refusedError{cause: f.hideSecrets(err)}
	}
	if err != nil {
		return nil, redactedError{text: f.hideSecrets(err).Error(), kind: errUnreachable}
	}
	return &connection{
		session:   opened,
		login:     l,
		host:      host,
		opened:    time.Now(),
		maxAge:    maxConnectionAge,
		names:     names,
		addresses: addresses,
		notices:   f.notices.sorted(),
		secrets:   f.secrets,
	}, nil
}

func (f *file) openSession(ctx context.Context, host string) (session, error) {
	switch f.kind {
	case kindMySQL:
		return f.openMySQL(ctx, host)
	case kindPgSQL:
		return f.openPgSQL(ctx, host)
	default:
		return f.openLDAP(ctx, host)
	}
}

// A sessionFunc reads from one host. After an error, canRepeat says whether another host may be tried. That is not so once rows have
// been passed on, because they cannot be taken back.
type sessionFunc func(context.Context, session) (canRepeat bool, err error)

// A connectionFunc is a sessionFunc that needs the whole connection.
type connectionFunc func(context.Context, *connection) (canRepeat bool, err error)

// withSession calls use for the pinned connection, or else for one host after the other, until it succeeds.
func (f *file) withSession(ctx context.Context, use sessionFunc) error {
	if f.pinned == nil {
		return f.withConnection(ctx, func(ctx context.Context, conn *connection) (bool, error) { return use(ctx, conn.session) })
	}
	_, err := use(ctx, f.pinned.session)
	f.noteConnection(f.pinned)
	return err
}

func (f *file) withConnection(ctx context.Context, use connectionFunc) error {
	hosts := f.pool.begin(f.login)
	if len(hosts) == 0 {
		return errors.New("the list of hosts names no server")
	}
	var failures error
	for i, host := range hosts {
		conn, err := f.connectionTo(ctx, host)
		if err == nil {
			var canRepeat bool
			if i < len(hosts)-1 {
				canRepeat, err = f.useUnlessHung(ctx, conn, use)
			} else {
				canRepeat, err = f.useConnection(ctx, conn, use)
			}
			if err == nil || !canRepeat {
				return err
			}
		} else if ctx.Err() == nil {
			f.pool.markDown(host)
		}
		failures = errors.Join(failures, err)
		if f.kind == kindLDAP && errors.Is(err, ErrLoginRefused) {
			break // The servers of a directory count the failures of an account together.
		}
	}
	return failures
}

// connectionTo returns the idle connection to a host if that still works, and otherwise a new one. The server may have moved or
// restarted, or a firewall may have forgotten the connection.
func (f *file) connectionTo(ctx context.Context, host string) (*connection, error) {
	if conn := f.pool.take(host); conn != nil {
		if !conn.hasMoved(ctx) && conn.answers(ctx) {
			return conn, nil
		}
		conn.close()
	}
	return f.pool.connect(ctx, f.login, host)
}

func (c *connection) answers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return c.ping(ctx) == nil
}

// useUnlessHung is useConnection for a host that has a successor. See hang.go.
func (f *file) useUnlessHung(ctx context.Context, conn *connection, use connectionFunc) (canRepeat bool, err error) {
	patience := f.pool.patience()
	limited, stop := f.cancelWhenIdle(ctx, patience)
	defer stop()
	canRepeat, err = f.useConnection(limited, conn, use)
	if err != nil && errors.Is(context.Cause(limited), errHung) {
		f.pool.markHung(conn.host, patience)
		return canRepeat, fmt.Errorf("%s: %w", conn.address(), errHung)
	}
	return canRepeat, err
}

// useConnection calls use, and then returns the connection to the pool.
func (f *file) useConnection(ctx context.Context, conn *connection, use connectionFunc) (canRepeat bool, err error) {
	defer f.pool.put(conn)
	f.secrets = append(f.secrets, conn.secrets...)
	start := time.Now()
	canRepeat, err = use(ctx, conn)
	if err != nil {
		conn.maxAge = maxFailedConnectionAge
		return canRepeat, fmt.Errorf("%s: %w", conn.address(), err)
	}
	f.pool.recordReading(time.Since(start))
	f.pool.closeOthers(conn.host)
	f.noteConnection(conn)
	return false, nil
}

// noteConnection records that a reading has come from a connection.
func (f *file) noteConnection(conn *connection) {
	f.host = conn.address()
	f.loginNotices = conn.notices
}
