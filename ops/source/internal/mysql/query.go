package mysql

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/sqltable"
)

// Rows implements sqltable.Querier.
func (s *session) Rows(ctx context.Context, query string, take sqltable.RowFunc) error {
	// The explicit limit overrides sql_select_limit even behind a proxy that has dropped the session's value.
	_, err := s.run(ctx, query+" LIMIT "+noSelectLimit, take)
	if isCausedByKey(err) {
		return fmt.Errorf("%w: %w", conn.ErrKeyFails, err)
	}
	return err
}

// Values implements sqltable.Querier. Like Postfix, it fails for a procedure that returns several result sets.
func (s *session) Values(ctx context.Context, query string) ([]string, error) {
	var values []string
	result, err := s.run(ctx, query, func(row [][]byte) error {
		for _, value := range row {
			values = append(values, string(value))
		}
		return nil
	})
	switch {
	case isCausedByKey(err):
		return nil, fmt.Errorf("%w: %w", conn.ErrKeyFails, err)
	case err != nil:
		return nil, err
	case result.skippedSets > 0:
		return nil, conn.ErrKeyFails
	}
	return values, nil
}

// Dump implements sqltable.Querier.
func (s *session) Dump(ctx context.Context, work conn.Work, query string, take sqltable.RowFunc) error {
	if sqltable.IsRepeatableDump(query, queryshape.MySQL{}) {
		return s.dumpTrimmed(ctx, work, query, take)
	}

	// A query can leave variables, temporary tables and locks in the session, and the library cannot reset one. The text of the query shows
	// most such cases. For those inside a stored function, the server's counters of statements do.
	countsBefore := s.statementCounts(ctx)
	err := s.dumpTrimmed(ctx, work, query, take)
	if s.statementCounts(ctx) != countsBefore || queryshape.MayChangeSession(query, queryshape.MySQL{}) {
		s.mayHaveState = true
	}
	return err
}

// statementCounts returns a text that changes whenever the session executes a statement that leaves state behind.
func (s *session) statementCounts(ctx context.Context) string {
	const query = "SHOW SESSION STATUS WHERE Variable_name IN ('Com_set_option', 'Com_create_table', " +
		"'Com_create_temporary_table', 'Com_call_procedure', 'Com_begin', 'Com_prepare_sql', 'Com_lock_tables')"
	counts, _ := s.Values(ctx, query) // A proxy that refuses the statement gives the same empty result each time.
	return strings.Join(counts, " ")
}

// dumpTrimmed runs a dump. Keys lose their trailing spaces if the server ignores those in comparisons, because Postfix then finds the row
// "ann@example.com " when it looks up "ann@example.com".
func (s *session) dumpTrimmed(ctx context.Context, work conn.Work, query string, take sqltable.RowFunc) error {
	// The server can only be asked about its spaces after the last row. The order of the rows matters, so all of them wait, from the first
	// whose key ends with a space.
	var waiting [][][]byte
	result, err := s.run(ctx, query, func(row [][]byte) error {
		switch {
		case len(row) < 2:
			return sqltable.ErrOneColumn
		case waiting == nil && !bytes.HasSuffix(row[0], []byte(" ")):
			return take(row)
		}
		kept, size := cloneRow(row)
		waiting = append(waiting, kept)
		work.Received.Add(1)
		return work.Memory.Check(int64(size))
	})
	if err != nil {
		return err
	}
	if result.columns < 2 {
		return sqltable.ErrOneColumn
	}
	if result.skippedSets > 0 {
		work.Notes.Notice(sqltable.SeveralResults)
	}
	if waiting == nil {
		return nil
	}

	ignoresSpaces, err := s.ignoresTrailingSpaces(ctx, query, result.columns)
	if err != nil {
		return err
	}
	for _, row := range waiting {
		if ignoresSpaces {
			row[0] = bytes.TrimRight(row[0], " ")
		}
		if err := take(row); err != nil {
			return err
		}
	}
	return nil
}

func cloneRow(row [][]byte) (clone [][]byte, size int) {
	for _, cell := range row {
		clone = append(clone, bytes.Clone(cell))
		size += len(cell)
	}
	return clone, size
}

// ignoresTrailingSpaces reports whether the server ignores trailing spaces when it compares the first column of a query. That depends on
// the column's collation, which the server does not send with the rows, so the server has to compare.
func (s *session) ignoresTrailingSpaces(ctx context.Context, query string, columns int) (bool, error) {
	names := "k"
	for i := 1; i < columns; i++ {
		names += fmt.Sprintf(", v%d", i)
	}
	test := fmt.Sprintf("WITH d (%s) AS (\n%s\n) SELECT k = CONCAT(k, ' ') FROM d WHERE k IS NOT NULL LIMIT 1",
		names, strings.TrimRight(query, "; "))

	values, err := s.Values(ctx, test)
	if hasNumber(err, erParseError) {
		return true, nil // A server that does not know WITH has only collations that ignore trailing spaces.
	}
	if err != nil {
		return false, err
	}
	return len(values) > 0 && values[0] == "1", nil
}
