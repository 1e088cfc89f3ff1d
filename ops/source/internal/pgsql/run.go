package pgsql

// This file sends the statements of a query, and keeps the transaction usable if one fails.
//
// Several tables are read in one transaction, and in PostgreSQL an error aborts all of it, unless the session returns to a savepoint. That
// also releases the locks which were taken after the savepoint. Without its lock, a table that has been read could be truncated before its
// lookups. So a new savepoint follows each table:
//
//	SELECT * FROM alias; SAVEPOINT postraft     withSavepoint
//	SELECT * FROM missing; SAVEPOINT postraft   fails
//	ROLLBACK TO postraft                        runInSnapshot; alias remains locked

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/sqltable"
)

const (
	setSavepoint      = "SAVEPOINT postraft"
	returnToSavepoint = "ROLLBACK TO postraft"
)

// These are the states of a session that pgconn.PgConn.TxStatus reports.
const (
	outsideTransaction  = 'I'
	inTransaction       = 'T'
	inFailedTransaction = 'E'
)

var errEndsTransaction = errors.New("the query ends the transaction")

// A resultFunc reads the result of one statement. The caller skips the rows that it leaves.
type resultFunc func(result *pgconn.ResultReader) error

func setEncoding(encoding string) string {
	return "SET LOCAL client_encoding = " + sqltable.QuoteWords(encoding)
}

// withSavepoint returns a query after which the session keeps its locks, whatever fails later. The line break ends a comment.
func withSavepoint(query string) string {
	return query + "\n; " + setSavepoint
}

// runInSnapshot runs a query with a client encoding in the read-only transaction. It closes the session if that transaction is lost.
func (s *session) runInSnapshot(ctx context.Context, encoding, query string, read resultFunc) error {
	var err error
	if !strings.EqualFold(s.client.ParameterStatus("client_encoding"), encoding) {
		// This needs a message of its own, because the server decodes a whole message before it runs the first statement.
		err = s.exec(ctx, setEncoding(encoding))
	}
	if err == nil {
		err = s.run(ctx, query, read)
	}

	s.recoverTransaction(ctx)
	err = s.classifyUndefined(ctx, query, err)
	s.recoverTransaction(ctx) // The query of the catalog may have failed too.
	if s.client.TxStatus() != inTransaction {
		s.Close()
		if err == nil {
			return errEndsTransaction
		}
	}
	return err
}

// recoverTransaction makes the transaction usable again if a statement has failed. Otherwise it sends nothing.
func (s *session) recoverTransaction(ctx context.Context) {
	if s.client.TxStatus() == inFailedTransaction {
		_ = s.exec(ctx, returnToSavepoint) // If this fails too, runInSnapshot closes the session.
	}
}

// runUnrestricted runs a query in a transaction of its own. The rollback keeps its settings and temporary tables from the next reading.
func (s *session) runUnrestricted(ctx context.Context, encoding, query string, read resultFunc) error {
	begin := "BEGIN; " + s.setAllLimits() + setEncoding(encoding)
	err := s.run(ctx, begin+";\n"+query+"\n; ROLLBACK", read)
	if s.client.TxStatus() == inFailedTransaction {
		// The server has skipped the statements after the error. If this fails too, End closes the session.
		_ = s.exec(ctx, "ROLLBACK")
	}
	return s.classifyUndefined(ctx, query, err)
}

// run sends some statements, and passes the result of each to read.
func (s *session) run(ctx context.Context, statements string, read resultFunc) error {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	results := s.client.Exec(ctx, statements)
	for results.NextResult() {
		result := results.ResultReader()
		if err := read(result); err != nil {
			abort() // Close would otherwise read the rest of the result, which may have no end.
			results.Close()
			return err
		}
		if _, err := result.Close(); err != nil {
			break // Close returns the same error, once it has made the connection usable again.
		}
	}

	err := results.Close()
	if _, isTooLarge := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err); isTooLarge {
		return conn.ErrRowTooLarge
	}
	if stateOf(err) == readOnlyTransaction {
		return fmt.Errorf("%w: %w", dberr.ErrWrites, err)
	}
	if lacksPrivilege(err) {
		return dberr.WithKind(conn.ErrNoPrivilege, err)
	}
	return err
}

func readRows(result *pgconn.ResultReader, take sqltable.RowFunc) error {
	for result.NextRow() {
		if err := take(result.Values()); err != nil {
			return err
		}
	}
	return nil
}
