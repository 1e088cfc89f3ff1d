package source

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// This file reads several tables in one transaction of PostgreSQL. An error aborts a transaction, so the session then returns to its last
// savepoint. A new savepoint follows each table that is read, because returning to one releases the locks that were taken after it. Without
// those, a TRUNCATE could empty a table between its rows and the lookups.

const (
	setSavepoint      = "SAVEPOINT postraft"
	returnToSavepoint = "ROLLBACK TO postraft"

	// pgsqlBegin starts the snapshot. Its lock_timeout is below the usual deadlock_timeout, so the reader gives way in a deadlock.
	pgsqlBegin = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL lock_timeout = 900; " + setSavepoint
)

// The states of a session that pgconn.PgConn.TxStatus reports.
const (
	outsideTransaction  = 'I'
	inTransaction       = 'T'
	inFailedTransaction = 'E'
)

var errEndsTransaction = errors.New("the query ends the transaction")

func (s *pgsqlSession) begin(ctx context.Context) (accountLimits, error) {
	if err := s.conn.Exec(ctx, pgsqlBegin).Close(); err != nil {
		return accountLimits{}, err
	}
	s.isInSnapshot = true
	if s.limits == nil {
		s.limits = new(s.readLimits(ctx))
	}
	return *s.limits, nil
}

func (s *pgsqlSession) end(ctx context.Context) {
	s.isInSnapshot = false
	if err := s.conn.Exec(ctx, "ROLLBACK").Close(); err != nil {
		s.close()
	}
}

// runInSnapshot runs a query with a client encoding. The session is closed if the snapshot is lost.
func (s *pgsqlSession) runInSnapshot(ctx context.Context, encoding, query string, read func(*pgconn.MultiResultReader) error) error {
	var err error
	if !strings.EqualFold(s.conn.ParameterStatus("client_encoding"), encoding) {
		// This needs a message of its own, because the server decodes a whole message before it runs the first statement.
		err = s.conn.Exec(ctx, setEncoding(encoding)).Close()
	}
	if err == nil {
		results := s.conn.Exec(ctx, query)
		err = read(results)
		results.Close() // This skips what remains after an error.
	}

	if s.conn.TxStatus() == inFailedTransaction {
		_ = s.conn.Exec(ctx, returnToSavepoint).Close() // If this fails too, the session is closed below.
	}
	if s.conn.TxStatus() != inTransaction {
		s.close()
		if err == nil {
			return errEndsTransaction
		}
	}
	return err
}

func setEncoding(encoding string) string {
	return "SET LOCAL client_encoding = '" + strings.ReplaceAll(encoding, "'", "''") + "'"
}

// withSavepoint returns a query after which the session keeps its locks, whatever fails later.
func withSavepoint(query string) string {
	return query + "\n; " + setSavepoint
}

// readRows ignores the file's encoding. One row that it cannot represent would fail the whole table, whereas for Postfix only that key fails.
func (s *pgsqlSession) readRows(ctx context.Context, query string, take rowFunc) error {
	return s.runInSnapshot(ctx, s.encodingForAllRows("UTF8"), withSavepoint(query), func(results *pgconn.MultiResultReader) error {
		for results.NextResult() {
			for rows := results.ResultReader(); rows.NextRow(); {
				if err := take(rows.Values()); err != nil {
					return err
				}
			}
		}
		return results.Close()
	})
}

// lookUp returns the values of the last statement of a query, as libpq does for Postfix.
func (s *pgsqlSession) lookUp(ctx context.Context, query string) ([]string, error) {
	var values []string
	statements := 0
	err := s.runInSnapshot(ctx, s.encoding, query, func(results *pgconn.MultiResultReader) error {
		for results.NextResult() {
			statements++
			values = nil
			for rows := results.ResultReader(); rows.NextRow(); {
				for _, value := range rows.Values() {
					values = append(values, string(value))
				}
			}
		}
		return results.Close()
	})
	if err == nil && statements > 1 {
		// An earlier statement may have changed a setting, which must not reach the other tables.
		err = s.conn.Exec(ctx, returnToSavepoint).Close()
	}
	return values, err
}
