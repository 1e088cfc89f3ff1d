package mysql

// A transaction holds a metadata lock on each table that it has read, and the server would wait eight hours for a reader that has lost its
// network. A statement likewise keeps running after its client has gone. So each session tells the server when to give up:
//
//	the server waits for           MariaDB                     MySQL
//	a request, in a transaction    idle_transaction_timeout    wait_timeout, which is lowered for each transaction
//	the reader to take rows        net_write_timeout           the same
//	a lock                         lock_wait_timeout           the same
//	a statement to finish          max_statement_time          max_execution_time
//
// These are variables of the session, so they affect no other client. An old server or a proxy may refuse one, and is then used without it.

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"postraft/dict"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/sqltable"
)

// lockTimeout limits the wait for a locked table, which holds up the other tables.
const lockTimeout = 3 * time.Second

// A session implements conn.Session and sqltable.Querier.
type session struct {
	*client
	host string

	// prepare finds these out.
	thread             thread
	hasIdleLimit       bool          // the server has idle_transaction_timeout
	statementVariable  timeVariable  // the zero value if the server has none
	accountsTimeLimit  time.Duration // the value that it had at the login, which is never exceeded; 0 for no limit
	statementLimit     time.Duration // the value that it has now
	knownAccountLimits *conn.AccountLimits

	access       conn.Access // of the current transaction
	mayHaveState bool        // a query may have left a variable or a lock in the session
	hasAbandoned bool        // the server may still be running a statement whose result nobody reads
}

// A timeVariable is a variable of the server whose value is a duration.
type timeVariable struct {
	name string
	unit time.Duration
}

// prepare sets the limits that are the same for all transactions.
func (s *session) prepare(ctx context.Context) error {
	// With an expired password, the server accepts the login and SET, but no query.
	if _, err := s.Values(ctx, "SELECT 1"); err != nil {
		return err
	}

	silence := int(conn.SilenceLimit.Seconds())
	statements := []string{
		// A procedure can end our transaction and start another, which must be read-only too.
		"SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY",
		fmt.Sprintf("SET SESSION lock_wait_timeout = %d, net_write_timeout = %d, net_read_timeout = %[2]d", int(lockTimeout.Seconds()), silence),
	}
	for _, statement := range statements {
		if err := s.execIfSupported(ctx, statement); err != nil {
			return err
		}
	}

	err := s.exec(ctx, fmt.Sprintf("SET SESSION idle_transaction_timeout = %d, idle_readonly_transaction_timeout = %[1]d", silence))
	if err != nil && !isAnswer(err) {
		return err
	}
	s.hasIdleLimit = err == nil

	s.findStatementVariable(ctx)
	s.thread = s.ownThread(ctx)
	return nil
}

// findStatementVariable finds out how the server limits a statement, and which limit its administrator has set.
func (s *session) findStatementVariable(ctx context.Context) {
	candidates := []timeVariable{
		{name: "max_statement_time", unit: time.Second},
		{name: "max_execution_time", unit: time.Millisecond},
	}
	for _, variable := range candidates {
		value, err := strconv.ParseFloat(s.optionalValue(ctx, "SELECT @@"+variable.name), 64)
		if err == nil {
			s.statementVariable = variable
			s.accountsTimeLimit = time.Duration(value * float64(variable.unit))
			s.statementLimit = s.accountsTimeLimit
			return
		}
	}
}

// Address implements conn.Session.
func (s *session) Address() string {
	return s.host
}

// Ping implements conn.Session.
func (s *session) Ping(ctx context.Context) error {
	s.socket.beginRow()
	return s.conn.PingContext(ctx)
}

var queriesPerHour = regexp.MustCompile(`MAX_QUERIES_PER_HOUR (\d+)`)

// AccountLimits implements conn.Session. A limit that cannot be read or parsed remains zero.
func (s *session) AccountLimits(ctx context.Context) conn.AccountLimits {
	if s.knownAccountLimits != nil {
		return *s.knownAccountLimits
	}
	limits := conn.AccountLimits{ConnectionsName: "max_user_connections"}
	limits.Connections, _ = strconv.Atoi(s.optionalValue(ctx, "SELECT @@max_user_connections"))
	if match := queriesPerHour.FindStringSubmatch(s.optionalValue(ctx, "SHOW CREATE USER CURRENT_USER()")); match != nil {
		limits.StatementsPerHour, _ = strconv.Atoi(match[1])
	}
	s.knownAccountLimits = &limits
	return limits
}

// Begin implements conn.Session.
func (s *session) Begin(ctx context.Context, options conn.Transaction) error {
	s.access = options.Access
	if err := s.limitStatements(ctx, options.StatementLimit); err != nil {
		return err
	}
	if !s.hasIdleLimit {
		if err := s.execIfSupported(ctx, fmt.Sprintf("SET SESSION wait_timeout = %d", int(conn.SilenceLimit.Seconds()))); err != nil {
			return err
		}
	}
	if s.access == conn.Unrestricted {
		// The query runs with autocommit, so that a procedure can refresh a table before it lists it.
		return s.execIfSupported(ctx, "SET SESSION TRANSACTION READ WRITE")
	}
	return s.exec(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY")
}

// limitStatements sets the time after which the server aborts a statement, unless the session has that limit already.
func (s *session) limitStatements(ctx context.Context, limit time.Duration) error {
	limit = dict.StricterLimit(limit, s.accountsTimeLimit)
	variable := s.statementVariable
	if variable.name == "" || limit == s.statementLimit {
		return nil
	}
	s.statementLimit = limit
	value := float64(limit.Milliseconds()) / float64(variable.unit.Milliseconds())
	return s.execIfSupported(ctx, "SET SESSION "+variable.name+" = "+strconv.FormatFloat(value, 'f', -1, 64))
}

// Table implements conn.Session.
func (s *session) Table(work conn.Work) conn.TableReader {
	lookup, _ := sqltable.LookupQuery(work.File) // A source needs none.
	return &sqltable.Reader{
		Querier:  s,
		Language: language(),
		Work:     work,
		Lookup:   lookup,
	}
}

// Verify implements conn.Session. The server itself refuses to read a table that was truncated or rebuilt after the snapshot.
func (s *session) Verify(context.Context) error {
	return nil
}

// End implements conn.Session.
func (s *session) End(ctx context.Context) {
	if s.mayHaveState {
		s.Close()
		return
	}
	if err := s.endTransaction(ctx); err != nil {
		s.Close()
	}
}

func (s *session) endTransaction(ctx context.Context) error {
	if err := s.exec(ctx, "ROLLBACK"); err != nil {
		return err
	}
	if s.access == conn.Unrestricted {
		if err := s.execIfSupported(ctx, "SET SESSION TRANSACTION READ ONLY"); err != nil {
			return err
		}
	}
	if s.hasIdleLimit {
		return nil
	}
	return s.execIfSupported(ctx, "SET SESSION wait_timeout = DEFAULT")
}

// Close implements conn.Session.
func (s *session) Close() {
	s.close()
	if s.hasAbandoned {
		s.hasAbandoned = false
		s.thread.kill(s.config)
	}
}

// exec runs a statement that returns no rows.
func (s *session) exec(ctx context.Context, statement string) error {
	s.socket.beginRow()
	_, err := s.conn.ExecContext(ctx, statement)
	return err
}

// execIfSupported is like exec, but ignores a refusal by the server. It fails only if the connection does.
func (s *session) execIfSupported(ctx context.Context, statement string) error {
	err := s.exec(ctx, statement)
	if isAnswer(err) {
		return nil
	}
	return err
}

// optionalValue returns the first cell of a result, or "" if the server refuses the query. A broken connection fails the next statement too.
func (s *session) optionalValue(ctx context.Context, query string) string {
	values, err := s.Values(ctx, query)
	if err != nil || len(values) == 0 {
		return ""
	}
	return values[0]
}
