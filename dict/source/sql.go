package source

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"
)

// connectTimeout is the time that a server has to accept the login. After that, the next server is tried.
const connectTimeout = 10 * time.Second

var errOneColumn = errors.New("dump_query returns one column: want the key, then the value")

const severalResults = "dump_query returns several result sets, and only the first is read: join them with UNION ALL"

// querySQL passes the rows of a query to add. The first column is the key, and each other column is a value.
//
// It tries the servers in "hosts" until one succeeds. It gives up if a server fails after its first row, because add cannot take
// rows back.
func (f *file) querySQL(ctx context.Context, query string, add addFunc) error {
	queryHost := f.queryMySQL
	if f.kind == kindPgSQL {
		queryHost = f.queryPgSQL
	}

	var failures error
	for _, host := range f.sqlHosts() {
		hasRows := false
		err := queryHost(ctx, host, query, func(key, value []byte) error {
			hasRows = true
			return add(key, value)
		})
		if err == nil || hasRows {
			return err
		}
		failures = errors.Join(failures, err)
	}
	if failures == nil {
		return errors.New("hosts names no server")
	}
	return failures
}

// sqlHosts returns the words of "hosts". Like Postfix, it prefers servers that are reached through a UNIX-domain socket.
func (f *file) sqlHosts() []string {
	var local, remote []string
	for _, host := range f.words("hosts", "localhost") {
		name, _ := splitHost(host)
		if strings.HasPrefix(name, "/") || f.kind == kindMySQL && strings.EqualFold(name, "localhost") {
			local = append(local, host)
		} else {
			remote = append(remote, host)
		}
	}
	return append(local, remote...)
}

// splitHost splits a word of "hosts". The port may be empty.
func splitHost(host string) (name, port string) {
	host = strings.TrimPrefix(strings.TrimPrefix(host, "inet:"), "unix:")
	name, port, err := net.SplitHostPort(host)
	if err != nil {
		return host, ""
	}
	return name, port
}
