package pgsql

// This file implements sqltable.Querier.
//
// Several tables are read in one transaction, and an error aborts a transaction. So the session then returns to its last savepoint. A new
// savepoint follows each table that has been read, because returning to one releases the locks that were taken after it. Without those
// locks, a TRUNCATE could empty a table between the listing of its rows and the lookups.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"postraft/dict/internal/database"
	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/queryshape"
	"postraft/dict/internal/database/sqltable"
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

// Rows implements sqltable.Querier. It ignores the file's encoding. One row that this cannot represent would fail the whole table, whereas
// for Postfix only that key fails.
func (s *session) Rows(ctx context.Context, query string, take sqltable.RowFunc) error {
	err := s.runInSnapshot(ctx, s.encodingForAllRows(defaultEncoding), withSavepoint(query), func(result *pgconn.ResultReader) error {
		return readRows(result, take)
	})
	if sqltable.IsCausedByValues(stateOf(err)) {
		return fmt.Errorf("%w: %w", conn.ErrKeyFails, err)
	}
	return err
}

// Values implements sqltable.Querier. It returns the values of the last statement of a query, as libpq does for Postfix.
func (s *session) Values(ctx context.Context, query string) ([]string, error) {
	// After a COMMIT, the remaining statements would run outside our read-only transaction.
	if strings.Contains(query, ";") && queryshape.MayChangeSession(query, queryshape.PostgreSQL) {
		return nil, fmt.Errorf("%w: it has a statement that a rollback would not undo", database.ErrWrites)
	}

	var values []string
	statements := 0
	err := s.runInSnapshot(ctx, s.lookupEncoding, query, func(result *pgconn.ResultReader) error {
		statements++
		values = nil
		return readRows(result, func(row [][]byte) error {
			for _, value := range row {
				values = append(values, string(value))
			}
			return nil
		})
	})
	if sqltable.IsCausedByValues(stateOf(err)) {
		return nil, fmt.Errorf("%w: %w", conn.ErrKeyFails, err)
	}
	if err != nil {
		return nil, err
	}

	// An earlier statement may have changed a setting, which must not reach the other tables.
	if statements > 1 {
		if err := s.exec(ctx, returnToSavepoint); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// Dump implements sqltable.Querier. The query may have further statements that return no entries, such as SET.
func (s *session) Dump(ctx context.Context, work conn.Work, query string, take sqltable.RowFunc) error {
	hasEntries := false
	readEntries := func(result *pgconn.ResultReader) error {
		columns := result.FieldDescriptions()
		if len(columns) < 2 {
			return nil
		}
		if hasEntries {
			work.Notes.Notice(sqltable.SeveralResults)
			return nil
		}
		hasEntries = true
		return readRows(result, func(row [][]byte) error {
			if columns[0].DataTypeOID == pgtype.BPCharOID {
				row[0] = bytes.TrimRight(row[0], " ") // The server ignores the spaces that pad a CHAR(n).
			}
			return take(row)
		})
	}

	if queryshape.MayChangeSession(query, queryshape.PostgreSQL) {
		s.mayHaveState = true
	}
	encoding := defaultEncoding
	if work.File.Get("encoding") != "" {
		encoding = s.loginEncoding
	}
	var err error
	if s.transaction.Access == conn.Unrestricted {
		err = s.runUnrestricted(ctx, s.encodingForAllRows(encoding), query, readEntries)
	} else {
		err = s.runInSnapshot(ctx, s.encodingForAllRows(encoding), withSavepoint(query), readEntries)
	}

	switch {
	case stateOf(err) == untranslatableCharacter && work.File.Get("encoding") != "":
		// Postfix fails only for the key of the offending row, whereas the whole dump has failed here.
		work.Notes.NoticeIgnored("it cannot represent a character in one of the rows, so all rows are read as UTF8", "encoding")
		return &conn.RepeatError{File: work.File.With("encoding", ""), Cause: err}
	case err == nil && !hasEntries:
		return sqltable.ErrOneColumn
	}
	return err
}

// encodingForAllRows returns the wanted encoding, unless the server converts nothing. Such a server only validates, and one bad row would
// abort the whole query.
func (s *session) encodingForAllRows(wanted string) string {
	if s.client.ParameterStatus("server_encoding") == "SQL_ASCII" {
		return "SQL_ASCII"
	}
	return wanted
}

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

	if s.client.TxStatus() == inFailedTransaction {
		_ = s.exec(ctx, returnToSavepoint) // If this fails too, the session is closed below.
	}
	if s.client.TxStatus() != inTransaction {
		s.Close()
		if err == nil {
			return errEndsTransaction
		}
	}
	return err
}

// runUnrestricted runs a query in a transaction of its own. The rollback keeps its settings and temporary tables from the next reading.
func (s *session) runUnrestricted(ctx context.Context, encoding, query string, read resultFunc) error {
	begin := "BEGIN; " + s.setAllLimits() + setEncoding(encoding)
	err := s.run(ctx, begin+";\n"+query+"\n; ROLLBACK", read)
	if s.client.TxStatus() == inFailedTransaction {
		// The server has skipped the statements after the error. If this fails too, End closes the session.
		_ = s.exec(ctx, "ROLLBACK")
	}
	return err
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
		return fmt.Errorf("%w: %w", database.ErrWrites, err)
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
