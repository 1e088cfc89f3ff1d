// Package memdb is a driver whose servers exist only in memory. It lets tests run the reader on the simulated clock, with hosts that lag,
// hang or refuse the login. No program imports it.
//
// It takes the files of mysql_table(5), and understands a small part of SQL (query.go). Each server has the same four tables:
//
//	domain    name, active
//	mailbox   address, domain, maildir
//	alias     address, goto
//	twin      name, base                  the domain name is an alias of the domain base
//
// TestDrivers in cmd/e2e/sources runs one suite against this driver and the real ones, so that it cannot drift from them.
package memdb

import (
	"context"
	"fmt"
	"sync"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/mysql"
	"postraft/ops/source/internal/tablecf"
)

// Password is the password that a new server accepts.
const Password = "in-memory-only"

// A Database is a set of servers. It implements conn.Driver, and is safe for concurrent use.
type Database struct {
	mysql.Driver

	mu      sync.Mutex // guards servers
	servers map[string]*Server
}

// NewDatabase returns a database without servers.
func NewDatabase() *Database {
	return &Database{servers: map[string]*Server{}}
}

// Server returns the server with a host name. The first call creates it, with empty tables. Servers replicate nothing.
func (d *Database) Server(host string) *Server {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.servers[host] == nil {
		d.servers[host] = newServer(host)
	}
	return d.servers[host]
}

// Login returns the lines of a table's file that reach some servers.
func Login(hosts string) string {
	return fmt.Sprintf("hosts = %s\nuser = postfix\npassword = %s\ndbname = mail\noption_group =\n", hosts, Password)
}

// Traits implements conn.Driver. A server in memory has no encodings, so a simulated reader need not ask postconf(1) for its version.
func (d *Database) Traits() conn.Traits {
	traits := d.Driver.Traits()
	traits.DefaultEncoding = ""
	traits.EncodingSince = 0
	return traits
}

// HostNames implements conn.Driver. The name of a server is never resolved.
func (d *Database) HostNames(*tablecf.File, string) []string {
	return nil
}

// Open implements conn.Driver.
func (d *Database) Open(_ context.Context, file *tablecf.File, host string, _ *tablecf.Notes) (conn.Session, error) {
	opened, err := d.Server(host).logIn(file.Get("password"))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", host, err)
	}
	return opened, nil
}
