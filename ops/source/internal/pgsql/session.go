package pgsql

// A transaction holds a lock on each table that it has read, and the server would wait two hours for a reader that has lost its network.
// So each transaction tells the server when to give up:
//
//	the server waits for                       limit
//	a request                                  idle_in_transaction_session_timeout
//	the reader to take rows                    tcp_user_timeout
//	a lock                                     lock_timeout
//	a statement to finish                      statement_timeout
//	the same, although the reader has gone     client_connection_check_interval, with tcp_keepalives_*
//
// All are set with SET LOCAL. Behind a pooler such as PgBouncer, other clients get the same session after the transaction, and the pooler
// would refuse them as parameters of the login.

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"postraft/dict"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/sqltable"
)

const (
	// lockTimeout is below the usual deadlock_timeout, so that the reader gives way in a deadlock.
	lockTimeout = 900 * time.Millisecond

	// closeTimeout limits the attempt to cancel a statement and to log out. The server may well be hung.
	closeTimeout = 2 * time.Second
)

// A session implements conn.Session and sqltable.Querier.
type session struct {
	client         *pgconn.PgConn
	loginEncoding  string
	lookupEncoding string // the one that Postfix uses

	// prepare finds these out.
	setLimits         string        // the SET LOCAL statements that this server knows
	accountsTimeLimit time.Duration // the account's own statement_timeout, which is never exceeded; 0 for no limit
	accountLimits     conn.AccountLimits

	transaction  conn.Transaction // the options of the current one
	mayHaveState bool             // a query may have left something in the session that a rollback does not remove
}

// limitStatements returns the statements for the limits that are the same in all transactions. An old server lacks some of the settings.
func limitStatements() []string {
	const keepaliveSeconds = 5
	silence := conn.SilenceLimit.Milliseconds()
	return []string{
		setLocal("idle_in_transaction_session_timeout", silence),
		setLocal("tcp_user_timeout", silence),
		setLocal("tcp_keepalives_idle", keepaliveSeconds),
		setLocal("tcp_keepalives_interval", keepaliveSeconds),
		setLocal("tcp_keepalives_count", 2),
		setLocal("client_connection_check_interval", time.Second.Milliseconds()),
	}
}

func setLocal(name string, value int64) string {
	return fmt.Sprintf("SET LOCAL %s = %d; ", name, value)
}

// prepare finds out which limits the server knows, and which the account has.
func (s *session) prepare(ctx context.Context) error {
	for _, statement := range limitStatements() {
		err := s.exec(ctx, "BEGIN; "+statement+"ROLLBACK")
		if err == nil {
			s.setLimits += statement
			continue
		}
		if s.client.IsClosed() {
			return err // PgBouncer tells only now that it cannot reach its server.
		}
		// The server has skipped the ROLLBACK after the error.
		if err := s.exec(ctx, "ROLLBACK"); err != nil {
			return err
		}
	}

	milliseconds := s.optionalNumber(ctx, "SELECT setting FROM pg_settings WHERE name = 'statement_timeout'")
	s.accountsTimeLimit = time.Duration(milliseconds) * time.Millisecond
	s.accountLimits = conn.AccountLimits{
		Connections:     s.optionalNumber(ctx, "SELECT rolconnlimit FROM pg_roles WHERE rolname = session_user AND rolconnlimit > 0"),
		ConnectionsName: "CONNECTION LIMIT",
	}
	return nil
}

// optionalNumber returns the result of a query, or 0 if there is none. A broken connection fails the next statement too.
func (s *session) optionalNumber(ctx context.Context, query string) int {
	results, err := s.client.Exec(ctx, query).ReadAll()
	if err != nil || len(results) == 0 || len(results[0].Rows) == 0 {
		return 0
	}
	number, _ := strconv.Atoi(string(results[0].Rows[0][0]))
	return number
}

// Address implements conn.Session. It comes from the connection, because one URI may list several hosts.
func (s *session) Address() string {
	return s.client.Conn().RemoteAddr().String()
}

// Ping implements conn.Session.
func (s *session) Ping(ctx context.Context) error {
	return s.client.Ping(ctx)
}

// AccountLimits implements conn.Session.
func (s *session) AccountLimits(context.Context) conn.AccountLimits {
	return s.accountLimits
}

// Begin implements conn.Session.
func (s *session) Begin(ctx context.Context, options conn.Transaction) error {
	s.transaction = options
	if options.Access == conn.Unrestricted {
		return nil // Such a query may have its own BEGIN and COMMIT, so runUnrestricted sends it together with ours.
	}
	begin := "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; " + setLocal("lock_timeout", lockTimeout.Milliseconds())
	return s.exec(ctx, begin+s.setAllLimits()+setSavepoint)
}

func (s *session) setAllLimits() string {
	limit := dict.StricterLimit(s.transaction.StatementLimit, s.accountsTimeLimit)
	return s.setLimits + setLocal("statement_timeout", limit.Milliseconds())
}

// Table implements conn.Session.
func (s *session) Table(work conn.Work) conn.TableReader {
	lookup, _ := lookupQuery(work.File) // A source needs none.
	return &sqltable.Reader{
		Querier:  s,
		Language: language(),
		Work:     work,
		Lookup:   lookup,
	}
}

// replacedTables selects the tables that this transaction has locked, and that are no longer what its snapshot says. A query of pg_class
// sees the snapshot, whereas the two functions see the present. Objects from 16384 on belong to users.
const replacedTables = `SELECT l.relation FROM pg_locks l LEFT JOIN pg_class c ON c.oid = l.relation
	WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation' AND l.relation >= 16384
	AND (c.oid IS NULL
		OR c.relfilenode <> COALESCE(pg_relation_filenode(l.relation), 0)
		OR quote_ident(c.relname) <> (pg_identify_object('pg_class'::regclass, l.relation, 0)).name)`

// Verify implements conn.Session.
//
// TRUNCATE does not respect snapshots. If a job truncates and refills a table after our snapshot, and before we have locked it, the table
// looks empty. pg_dump avoids that by locking its tables early. A query does not name the tables behind its views and functions, so the
// reader cannot. It checks instead that each lock has come in time, which gives the same guarantee.
func (s *session) Verify(ctx context.Context) error {
	if s.transaction.Access == conn.Unrestricted {
		return nil // Each statement has taken its own snapshot, after its locks.
	}
	isReplaced := false
	err := s.Rows(ctx, replacedTables, func([][]byte) error {
		isReplaced = true
		return nil
	})
	if isReplaced {
		return conn.ErrTableReplaced
	}
	if stateOf(err) != "" {
		return nil // The account may not read pg_locks, or the server only speaks PostgreSQL's protocol.
	}
	return err
}

// End implements conn.Session.
func (s *session) End(ctx context.Context) {
	if s.mayHaveState || s.client.IsClosed() {
		s.Close()
		return
	}
	if s.client.TxStatus() == outsideTransaction {
		return
	}
	if err := s.exec(ctx, "ROLLBACK"); err != nil {
		s.Close()
	}
}

// Close implements conn.Session.
func (s *session) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	s.client.Close(ctx)

	// When the context of a statement ends, the library sends the server a request to cancel it, in the background.
	select {
	case <-s.client.CleanupDone():
	case <-ctx.Done():
		s.client.Conn().Close()
	}
}

// exec runs some statements, and discards their rows.
func (s *session) exec(ctx context.Context, statements string) error {
	return s.client.Exec(ctx, statements).Close()
}
