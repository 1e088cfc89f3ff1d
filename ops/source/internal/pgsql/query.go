package pgsql

// This file implements sqltable.Querier, and chooses the client encoding of each query. A lookup uses the one that Postfix would, so that the
// same keys fail. A query for all rows must not fail for a single one, so it uses:
//
//	SQL_ASCII                 if that is the server's, which then converts nothing
//	the setting "encoding"    for a dump, if the table's file has that setting, and until a row turns out not to fit it
//	UTF8                      otherwise
//
// The session's loginEncoding is the one with which it has logged in, and so reflects the setting "encoding". Its lookupEncoding is the
// same, except that Postfix before 3.8 always uses LATIN1.

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/sqltable"
)

// Rows implements sqltable.Querier. It ignores the setting "encoding". One row that does not fit it would fail the whole table, whereas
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
	if strings.Contains(query, ";") && queryshape.MayChangeSession(query, queryshape.PostgreSQL{}) {
		return nil, fmt.Errorf("%w: it has a statement that a rollback would not undo", dberr.ErrWrites)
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

	if queryshape.MayChangeSession(query, queryshape.PostgreSQL{}) {
		s.mayHaveState = true // End then closes the connection, instead of keeping it for the next transaction.
	}
	encoding := s.dumpEncoding(work)
	var err error
	if s.transaction.Access == conn.Unrestricted {
		err = s.runUnrestricted(ctx, encoding, query, readEntries)
	} else {
		err = s.runInSnapshot(ctx, encoding, withSavepoint(query), readEntries)
	}

	switch {
	case stateOf(err) == untranslatableCharacter && hasEncodingSetting(work):
		// Postfix fails only for the key of the offending row, whereas the whole dump has failed here. So the caller repeats it in UTF8.
		work.Notes.NoticeIgnored("it cannot represent a character in one of the rows, so all rows are read as UTF8", "encoding")
		return &conn.RepeatError{File: work.File.With("encoding", ""), Cause: err}
	case err == nil && !hasEntries:
		return sqltable.ErrOneColumn
	}
	return err
}

// dumpEncoding returns the client encoding for a dump.
func (s *session) dumpEncoding(work conn.Work) string {
	if hasEncodingSetting(work) {
		return s.encodingForAllRows(s.loginEncoding)
	}
	return s.encodingForAllRows(defaultEncoding)
}

func hasEncodingSetting(work conn.Work) bool {
	return work.File.Get("encoding") != ""
}

// encodingForAllRows returns the wanted encoding, unless the server converts nothing. Such a server only validates, and one bad row would
// abort the whole query.
func (s *session) encodingForAllRows(wanted string) string {
	if s.client.ParameterStatus("server_encoding") == "SQL_ASCII" {
		return "SQL_ASCII"
	}
	return wanted
}
