package source

import (
	"context"
	"errors"
	"net"
	"strings"
)

var errOneColumn = errors.New("dump_query returns one column: want the key, then the value")

const severalResults = "dump_query returns several result sets, and only the first is read: join them with UNION ALL"

// An sqlSession is a session with an SQL server.
type sqlSession interface {
	// query does the work of querySQL for a file.
	query(ctx context.Context, f *file, query string, add addFunc) error

	// begin starts a snapshot in which the server refuses any change of its data, and end ends it. A session whose snapshot has been lost
	// is closed.
	begin(ctx context.Context) (accountLimits, error)
	end(ctx context.Context)

	// readRows passes all rows of one of postraft's own queries to take. It needs a snapshot.
	readRows(ctx context.Context, query string, take rowFunc) error

	// lookUp returns the values that Postfix gets for a query. It needs a snapshot.
	lookUp(ctx context.Context, query string) ([]string, error)
}

// querySQL passes the rows of a query to add. The first column is the key, and each other column is a value.
func (f *file) querySQL(ctx context.Context, query string, add addFunc) error {
	return f.withSession(ctx, func(ctx context.Context, s session) (bool, error) {
		hasRows := false
		err := s.(sqlSession).query(ctx, f, query, func(key, value []byte) error {
			hasRows = true
			f.received.Add(1)
			return add(key, value)
		})
		return !hasRows, err
	})
}

func addValues(key []byte, values [][]byte, add addFunc) error {
	for _, value := range values {
		if err := add(key, value); err != nil {
			return err
		}
	}
	return nil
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
