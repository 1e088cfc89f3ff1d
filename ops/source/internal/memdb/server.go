package memdb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
)

// ErrConnectionLost closes the session of a query if an Interceptor returns it.
var ErrConnectionLost = errors.New("the connection is lost")

// An Interceptor runs before each query. It may wait, change the server, or make the query fail. ctx ends at the statement's time limit.
type Interceptor func(ctx context.Context, query string) error

// A Server has some tables and one account. It is safe for concurrent use.
type Server struct {
	host string

	mu          sync.Mutex        // guards the fields below
	tables      map[string]*table // never modified, so that a transaction can keep it as its snapshot
	password    string
	limits      conn.AccountLimits
	isStopped   bool
	restarts    int
	interceptor Interceptor
	usage       Usage
}

// A Usage describes what the clients of a server have done.
type Usage struct {
	Logins             int // including those that were refused
	OpenSessions       int
	Queries            []string
	LongestTransaction time.Duration
}

// Count returns the number of queries that contain a text.
func (u Usage) Count(text string) int {
	count := 0
	for _, query := range u.Queries {
		if strings.Contains(query, text) {
			count++
		}
	}
	return count
}

func newServer(host string) *Server {
	return &Server{
		host:     host,
		password: Password,
		tables: map[string]*table{
			"domain":  {columns: []string{"name", "active"}},
			"mailbox": {columns: []string{"address", "domain", "maildir"}},
			"alias":   {columns: []string{"address", "goto"}},
			"twin":    {columns: []string{"name", "base"}},
		},
	}
}

// Put adds some rows to a table. Each is given as its cells with spaces between them, and replaces any row with the same first cell.
func (s *Server) Put(name string, rows ...string) {
	added := parseRows(rows)
	isReplaced := map[string]bool{}
	for _, row := range added {
		isReplaced[row[0]] = true
	}
	s.change(name, func(t *table) {
		t.rows = slices.DeleteFunc(t.rows, func(row []string) bool { return isReplaced[row[0]] })
		t.rows = append(t.rows, added...)
	})
}

// Delete removes the rows whose first cell starts with a prefix.
func (s *Server) Delete(name, prefix string) {
	s.change(name, func(t *table) {
		t.rows = slices.DeleteFunc(t.rows, func(row []string) bool { return strings.HasPrefix(row[0], prefix) })
	})
}

// Refill truncates a table and inserts the same rows again, atomically. As in PostgreSQL, an earlier snapshot then finds the table empty.
func (s *Server) Refill(name string) {
	s.change(name, func(t *table) { t.refills++ })
}

// SetCollation changes the collation that the catalog reports for the columns of a table.
func (s *Server) SetCollation(name, collation string) {
	s.change(name, func(t *table) { t.collation = collation })
}

func (s *Server) change(name string, edit func(*table)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.tables[name]
	after := &table{columns: before.columns, rows: slices.Clone(before.rows), refills: before.refills, collation: before.collation}
	edit(after)
	s.tables = maps.Clone(s.tables)
	s.tables[name] = after
}

func parseRows(rows []string) [][]string {
	var parsed [][]string
	for _, row := range rows {
		parsed = append(parsed, strings.Fields(row))
	}
	return parsed
}

// SetPassword changes the password for new logins.
func (s *Server) SetPassword(password string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.password = password
}

// LimitStatements gives the account an hourly limit, which the server tells but does not enforce.
func (s *Server) LimitStatements(perHour int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limits.StatementsPerHour = perHour
}

// Intercept replaces the server's Interceptor. Nil removes it.
func (s *Server) Intercept(interceptor Interceptor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interceptor = interceptor
}

// Delay makes each query that contains a text take some time. It replaces any Interceptor.
func (s *Server) Delay(text string, delay time.Duration) {
	s.Intercept(func(ctx context.Context, query string) error {
		if strings.Contains(query, text) && !wait.Sleep(ctx, delay) {
			return context.Cause(ctx)
		}
		return nil
	})
}

// Stop breaks all sessions, and refuses new ones until Start.
func (s *Server) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isStopped = true
	s.restarts++
}

// Start lets the server accept logins again.
func (s *Server) Start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isStopped = false
}

// TakeUsage returns what has happened since the last call.
func (s *Server) TakeUsage() Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	usage := s.usage
	s.usage = Usage{OpenSessions: usage.OpenSessions}
	return usage
}

func (s *Server) logIn(password string) (*session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isStopped {
		return nil, errors.New("connection refused")
	}
	s.usage.Logins++
	if password != s.password {
		// Some real servers and libraries quote the password too.
		return nil, dberr.WithKind(dberr.ErrLoginRefused, fmt.Errorf("access denied with %s", password))
	}
	s.usage.OpenSessions++
	return &session{server: s, restarts: s.restarts}, nil
}
