package source

import (
	"context"
	"database/sql/driver"
)

// mysqlSessionSettings prepare a session for snapshots. A statement that waits for a lock would hold up all other tables, and the server
// would keep its connection even after the reader had left.
func mysqlSessionSettings() []string {
	return []string{"SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "SET SESSION lock_wait_timeout = 3"}
}

func (s *mysqlSession) begin(ctx context.Context) (accountLimits, error) {
	if s.limits == nil {
		for _, statement := range mysqlSessionSettings() {
			_, _ = s.conn.ExecContext(ctx, statement) // A proxy may refuse it. A broken connection fails the next statement too.
		}
		s.limits = new(s.readLimits(ctx))
	}
	if _, err := s.conn.ExecContext(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"); err != nil {
		return accountLimits{}, err
	}
	s.isInSnapshot = true
	return *s.limits, nil
}

func (s *mysqlSession) end(ctx context.Context) {
	s.isInSnapshot = false
	if _, err := s.conn.ExecContext(ctx, "ROLLBACK"); err != nil {
		s.close()
	}
}

func (s *mysqlSession) readRows(ctx context.Context, query string, take rowFunc) error {
	return queryRows(ctx, s.conn, query+" LIMIT 18446744073709551615", take) // The limit overrides the server's sql_select_limit.
}

// lookUp fails, as Postfix does, for a procedure that returns several result sets.
func (s *mysqlSession) lookUp(ctx context.Context, query string) ([]string, error) {
	var values []string
	err := withRows(ctx, s.conn, query, func(rows driver.Rows) error {
		err := readAsText(rows, func(row [][]byte) error {
			for _, value := range row {
				values = append(values, string(value))
			}
			return nil
		})
		if err != nil {
			return err
		}
		skipped, err := skipResultSets(rows)
		if err == nil && skipped > 0 {
			return errKeyFails
		}
		return err
	})
	return values, err
}
