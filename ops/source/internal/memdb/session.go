package memdb

import (
	"context"
	"errors"
	"strings"
	"time"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/sqltable"
)

var errAborted = errors.New("the statement has exceeded its time limit")

// A session implements conn.Session and sqltable.Querier. The server's mutex guards its fields.
type session struct {
	server   *Server
	restarts int // of the server at the login
	isClosed bool

	// These describe the current transaction.
	options    conn.Transaction
	beganAt    time.Time
	snapshot   map[string]*table // nil outside a transaction
	sawRefills bool
}

// Address implements conn.Session.
func (s *session) Address() string {
	return s.server.host
}

// Ping implements conn.Session.
func (s *session) Ping(context.Context) error {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	return s.checkLocked()
}

func (s *session) checkLocked() error {
	if s.isClosed || s.restarts != s.server.restarts {
		return ErrConnectionLost
	}
	return nil
}

// AccountLimits implements conn.Session.
func (s *session) AccountLimits(context.Context) conn.AccountLimits {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	return s.server.limits
}

// Begin implements conn.Session.
func (s *session) Begin(_ context.Context, options conn.Transaction) error {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	if s.snapshot != nil {
		return errors.New("there is already a transaction")
	}
	s.options = options
	s.beganAt = time.Now()
	s.snapshot = s.server.tables
	s.sawRefills = false
	return s.checkLocked()
}

// Table implements conn.Session.
func (s *session) Table(work conn.Work) conn.TableReader {
	lookup, _ := sqltable.LookupQuery(work.File) // A source needs none.
	language := sqltable.Language{
		Dialect:      queryshape.MySQL{},
		NameQuote:    "`",
		CatalogQuery: func(shape queryshape.Shape) string { return catalogPrefix + strings.Join(shape.Tables, " ") },
	}
	return &sqltable.Reader{Querier: s, Language: language, Work: work, Lookup: lookup}
}

// Verify implements conn.Session.
func (s *session) Verify(context.Context) error {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	if s.sawRefills {
		return conn.ErrTableReplaced
	}
	return s.checkLocked()
}

// End implements conn.Session.
func (s *session) End(context.Context) {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	s.endLocked()
}

func (s *session) endLocked() {
	if s.snapshot != nil {
		s.server.usage.LongestTransaction = max(s.server.usage.LongestTransaction, time.Since(s.beganAt))
		s.snapshot = nil
	}
}

// Close implements conn.Session.
func (s *session) Close() {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	s.endLocked()
	if !s.isClosed {
		s.isClosed = true
		s.server.usage.OpenSessions--
	}
}

// Dump implements sqltable.Querier.
func (s *session) Dump(ctx context.Context, _ conn.Work, query string, take sqltable.RowFunc) error {
	return s.Rows(ctx, query, func(row [][]byte) error {
		if len(row) < 2 {
			return sqltable.ErrOneColumn
		}
		return take(row)
	})
}

// Values implements sqltable.Querier.
func (s *session) Values(ctx context.Context, query string) ([]string, error) {
	var values []string
	err := s.Rows(ctx, query, func(row [][]byte) error {
		for _, cell := range row {
			values = append(values, string(cell))
		}
		return nil
	})
	return values, err
}

// Rows implements sqltable.Querier.
func (s *session) Rows(ctx context.Context, query string, take sqltable.RowFunc) error {
	if err := s.intercept(ctx, query); err != nil {
		return err
	}
	rows, err := s.evaluate(query)
	if err != nil {
		return err
	}
	for _, row := range rows {
		cells := make([][]byte, len(row))
		for i, cell := range row {
			cells[i] = []byte(cell)
		}
		if err := take(cells); err != nil {
			s.Close()
			return err
		}
	}
	return nil
}

// intercept records a query, and runs the server's Interceptor.
func (s *session) intercept(ctx context.Context, query string) error {
	s.server.mu.Lock()
	s.server.usage.Queries = append(s.server.usage.Queries, query)
	interceptor := s.server.interceptor
	limit := s.options.StatementLimit
	s.server.mu.Unlock()
	if interceptor == nil {
		return nil
	}

	statementCtx := ctx
	if limit > 0 {
		var cancel context.CancelFunc
		statementCtx, cancel = context.WithTimeoutCause(ctx, limit, errAborted)
		defer cancel()
	}
	err := interceptor(statementCtx, query)
	if errors.Is(err, ErrConnectionLost) || ctx.Err() != nil {
		s.Close()
	}
	return err
}

// evaluate returns the result of a query in the snapshot.
func (s *session) evaluate(query string) ([][]string, error) {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	if err := s.checkLocked(); err != nil {
		return nil, err
	}
	if s.snapshot == nil {
		return nil, errors.New("a query outside a transaction")
	}
	if names, isCatalog := strings.CutPrefix(query, catalogPrefix); isCatalog {
		return catalogOf(s.snapshot, strings.Fields(names)), nil
	}
	if strings.Contains(query, writingFunction) && s.options.Access == conn.ReadOnly {
		return nil, dberr.ErrWrites
	}
	return evaluate(query, s.openTableLocked)
}

// openTableLocked returns a table as the snapshot shows it, or nil if there is none.
func (s *session) openTableLocked(name string) *table {
	seen := s.snapshot[name]
	if seen != nil && seen.refills != s.server.tables[name].refills {
		s.sawRefills = true
		return &table{columns: seen.columns}
	}
	return seen
}
