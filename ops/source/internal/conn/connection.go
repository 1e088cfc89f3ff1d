package conn

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/tablecf"
)

const (
	// maxConnectionAge is how long a connection is used. Only a new one notices that an option file or a certificate has changed.
	maxConnectionAge = 15 * time.Minute

	// maxFailedConnectionAge applies once a query has failed. A new privilege may take effect only with the next login.
	maxFailedConnectionAge = time.Minute
)

// A Connection is a Session, together with what decides whether it can be used again. Only one reading uses it at a time.
type Connection struct {
	Session

	// LoginNotes have the notices and the passwords of the login. They apply to each reading that uses the connection.
	LoginNotes *tablecf.Notes

	// Received is the counter for Work.Received.
	Received atomic.Int64

	sessionKey string // see Table.sessionKey
	host       string // one of Table.Hosts
	opened     time.Time
	maxAge     time.Duration

	names     []string // the DNS names of the host
	addresses []string // of those names, just before the login
}

// connect logs in to one host of a table. The error has no password, and is a dberr.ErrLoginRefused or a dberr.ErrUnreachable.
func connect(ctx context.Context, table Table, host string) (*Connection, error) {
	names := table.Driver.HostNames(table.File, host)
	addresses, _ := resolve(ctx, names) // The login reports a name that does not resolve.

	notes := table.NewNotes()
	session, err := table.Driver.Open(ctx, table.File, host, notes)
	if errors.Is(err, dberr.ErrLoginRefused) {
		return nil, notes.HidePasswords(err)
	}
	if err != nil {
		return nil, notes.HidePasswords(dberr.WithKind(dberr.ErrUnreachable, err))
	}
	return &Connection{
		Session:    session,
		LoginNotes: notes,
		sessionKey: table.sessionKey(),
		host:       host,
		opened:     time.Now(),
		maxAge:     maxConnectionAge,
		names:      names,
		addresses:  addresses,
	}, nil
}

// Answers reports whether the connection can run another statement.
func (c *Connection) Answers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, PingTimeout)
	defer cancel()
	return c.Ping(ctx) == nil
}

// NoteFailure records that a query has failed, so that the connection is soon replaced.
func (c *Connection) NoteFailure() {
	c.maxAge = maxFailedConnectionAge
}

func (c *Connection) isExpired() bool {
	return time.Since(c.opened) > c.maxAge
}

// hasMoved reports whether a new connection might reach another server. A database moves by a change of its DNS name, and the previous
// server often keeps running with outdated data. While the names do not resolve, a new connection would reach no server at all.
func (c *Connection) hasMoved(ctx context.Context) bool {
	addresses, err := resolve(ctx, c.names)
	return err == nil && !slices.Equal(addresses, c.addresses)
}

// resolve returns the sorted addresses of some DNS names. It skips the paths of sockets.
func resolve(ctx context.Context, names []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, PingTimeout)
	defer cancel()
	var addresses []string
	for _, name := range names {
		if name == "" || strings.HasPrefix(name, "/") {
			continue
		}
		found, err := net.DefaultResolver.LookupHost(ctx, name)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, found...)
	}
	slices.Sort(addresses)
	return addresses, nil
}

// SplitHost splits a word of "hosts", such as inet:db.example.com:3306 or unix:/run/db.sock. The port may be empty.
//
// Postfix splits at the last colon, so 2001:db8::25:3306 is an IPv6 address with a port. SplitHost also accepts two forms with which
// Postfix reaches no server: an address in brackets, and one such as ::1 that is incomplete without its last part.
func SplitHost(host string) (name, port string) {
	host = strings.TrimPrefix(strings.TrimPrefix(host, "inet:"), "unix:")
	if name, port, err := net.SplitHostPort(host); err == nil {
		return name, port
	}
	if address, port, hasPort := strings.CutLast(host, ":"); hasPort {
		if _, err := netip.ParseAddr(address); err == nil {
			return address, port
		}
	}
	return strings.Trim(host, "[]"), ""
}
