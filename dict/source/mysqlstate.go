package source

import (
	"context"
	"database/sql"

	"postraft/dict/internal/database/queryshape"
)

// A query can leave variables, temporary tables and locks in its MySQL session, and the driver cannot reset one. So a session is closed
// after a query that may have done so. The text of the query shows most cases. For those inside a stored function, the server's counters
// of statements do.

const countStatements = "SHOW SESSION STATUS WHERE Variable_name IN ('Com_set_option', 'Com_create_table', " +
	"'Com_create_temporary_table', 'Com_call_procedure', 'Com_begin', 'Com_prepare_sql', 'Com_lock_tables')"

// statementCounts returns a text that changes whenever the session executes a statement that leaves state behind.
func statementCounts(ctx context.Context, conn *sql.Conn) (string, error) {
	var counts []byte
	err := queryRows(ctx, conn, countStatements, func(row [][]byte) error {
		counts = append(append(counts, row[len(row)-1]...), ' ')
		return nil
	})
	return string(counts), err
}

// closeIfChanged closes the session unless a query has left it as it was. before is the result of statementCounts.
func (s *mysqlSession) closeIfChanged(ctx context.Context, query, before string) {
	after, _ := statementCounts(ctx, s.conn) // A proxy that refuses the statement gives the same empty result each time.
	if after != before || queryshape.MayChangeSession(query, queryshape.MySQL) {
		s.close()
	}
}
