package source

// A round reads all tables that postraft takes from one SQL or LDAP database. Postfix combines several tables to route one message, so they
// must show the same moment. Otherwise it might accept a new mailbox by one table, and miss its alias in another. A round therefore reads
// them over one connection, from one snapshot:
//
//  1. It connects to a host of the database, and begins a read-only transaction.
//  2. It reads each source, which is a table that is imported whole.
//  3. It updates each fallback copy, which holds the server's answers for the time of an outage (fallbackround.go).
//
// There are two kinds of failure:
//
//   - One table fails, for example because its query is wrong. The error becomes the outcome of that table, and the round continues.
//   - The connection fails. The methods here return that as an error, and the steps begin again on the next host.
//
// Invariant: the outcomes of two attempts are never mixed, because two hosts may show different moments. The only tables from outside the
// snapshot are those whose queries cannot run in a read-only transaction.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// stepIdleTimeout is how long the server may send nothing for one table while others are waiting.
	stepIdleTimeout = 30 * time.Second

	// transactionStatements is the number of statements that begin and end a transaction.
	transactionStatements = 2
)

// errAllFailed makes a round try the next host, although the connection works.
var errAllFailed = errors.New("no table can be read")

// A round holds the state of one call of Reader.Read.
type round struct {
	request     Round
	readerState *readerState // what the Reader remembers from earlier rounds
	tables      []*tableTask // one for each of request.Tables
	dialer      *file        // connects with the login that all tables share; nil if none of them has usable settings

	// These belong to the current attempt, which is the work on one host.
	conn        *connection
	limits      accountLimits
	interrupted *tableTask // the table that was being read when the connection was lost, or nil

	// These are totals of all attempts.
	attempts   int
	statements int           // sent to the server
	busy       time.Duration // spent waiting for the server
}

// newRound reads the settings of each table. A table with unusable settings fails at once.
func newRound(request Round, pool *Pool, state *readerState) *round {
	r := &round{request: request, readerState: state}
	for _, requested := range request.Tables {
		t := &tableTask{RoundTable: requested}
		r.tables = append(r.tables, t)
		if err := t.open(); err != nil {
			t.outcome.Err = err
			continue
		}
		if r.dialer == nil {
			r.dialer = newFile(t.config.login)
			r.dialer.pool = pool
		}
		if !t.config.login.equal(r.dialer.login) {
			t.outcome.Err = errors.New("its login has just changed") // The caller has grouped the tables by their previous logins.
		}
		t.config.pool = pool
		t.config.received = r.dialer.received
	}
	return r
}

// run sets the outcomes of the tables. An error means that the database as a whole has failed.
func (r *round) run(ctx context.Context) error {
	var shared []*tableTask
	for _, t := range withoutFailed(r.tables) {
		if t.canShareSnapshot() {
			shared = append(shared, t)
		} else if err := r.readAlone(ctx, t); err != nil {
			return err
		}
	}

	err := r.readOnAnyHost(ctx, shared)
	culprit := r.interrupted
	if err == nil || culprit == nil || len(shared) == 1 || ctx.Err() != nil {
		return err
	}

	// The query of one table may hang, or break the connection, on every host. So that table fails, and the others are read without it.
	culprit.outcome = Outcome{Err: err}
	others := slices.DeleteFunc(shared, func(t *tableTask) bool { return t == culprit })
	return r.readOnAnyHost(ctx, others)
}

// readAlone reads a source outside the snapshot. It returns an error only if the other tables would fail in the same way.
func (r *round) readAlone(ctx context.Context, t *tableTask) error {
	t.outcome.Err = r.readSource(ctx, t)
	r.finish(t)
	if errors.Is(t.outcome.Err, errUnreachable) || errors.Is(t.outcome.Err, ErrLoginRefused) {
		return t.outcome.Err
	}
	return nil
}

// readOnAnyHost makes an attempt on one host after the other, until at least one table has been read. After an error, none of the tables
// has an outcome.
func (r *round) readOnAnyHost(ctx context.Context, tables []*tableTask) error {
	if len(tables) == 0 {
		return nil
	}
	r.interrupted = nil
	var lastAttemptErr error
	err := r.dialer.withSnapshot(ctx, func(ctx context.Context, conn *connection, limits accountLimits) error {
		r.beginAttempt(conn, limits, tables)
		lastAttemptErr = r.readSnapshot(ctx, tables)
		return lastAttemptErr
	})
	if err == nil {
		return nil
	}
	if errors.Is(lastAttemptErr, errAllFailed) {
		return nil // The database works, and each table has an error of its own.
	}
	for _, t := range tables {
		t.discardOutcome()
	}
	return r.dialer.hideSecrets(err)
}

// beginAttempt makes the tables use a connection, and discards the outcomes of any earlier attempt.
func (r *round) beginAttempt(conn *connection, limits accountLimits, tables []*tableTask) {
	r.conn = conn
	r.limits = limits
	r.interrupted = nil
	r.attempts++
	r.statements += transactionStatements
	for _, t := range tables {
		if r.attempts > 1 {
			t.discardOutcome()
		}
		t.config.pinned = conn
	}
}

// readSnapshot takes steps 2 and 3. It returns errAllFailed, or the error with which the connection was lost, or nil.
func (r *round) readSnapshot(ctx context.Context, tables []*tableTask) error {
	var fallbacks []*tableTask
	for _, t := range tables {
		if t.Source.IsFallback() {
			fallbacks = append(fallbacks, t)
		} else if err := r.runStep(ctx, t, r.readSource); err != nil {
			return err
		}
	}
	if err := r.updateFallbacks(ctx, fallbacks); err != nil {
		return err
	}

	for _, t := range tables {
		r.finish(t)
		if t.hasFailed() {
			r.conn.maxAge = maxFailedConnectionAge // A missing privilege may be granted, but take effect only with the next login.
		}
	}
	if len(withoutFailed(tables)) == 0 {
		return errAllFailed
	}
	return nil
}

// runStep does some work for a table, unless that has failed already, and tells the two kinds of failure apart. If the connection still
// works, an error becomes the outcome of the table. Otherwise runStep returns it.
func (r *round) runStep(ctx context.Context, t *tableTask, work func(context.Context, *tableTask) error) error {
	if t.hasFailed() {
		return nil
	}
	stepCtx := ctx
	if len(r.tables) > 1 {
		var stop func()
		stepCtx, stop = r.dialer.cancelWhenIdle(ctx, stepIdleTimeout)
		defer stop()
	}

	err := work(stepCtx, t)
	switch {
	case err == nil:
		return nil
	case stepCtx.Err() != nil: // A connection is unusable after a cancelled query.
		r.interrupted = t
		return context.Cause(stepCtx)
	case !r.conn.answers(ctx):
		r.interrupted = t
		return err
	default:
		t.outcome = Outcome{Err: fmt.Errorf("%s: %w", r.conn.address(), err)}
		return nil
	}
}

// readSource reads all entries of a source into its outcome.
func (r *round) readSource(ctx context.Context, t *tableTask) error {
	defer r.countStatement(time.Now())
	t.Rows.Store(0)
	reading, err := t.config.read(ctx, t.Rows, r.request.Find)
	if err != nil {
		return err
	}
	t.outcome = Outcome{Reading: reading, Host: reading.Host}
	return nil
}

// finish completes the outcome of a table. A failure loses any password that the server has quoted, and a success gets its host.
func (r *round) finish(t *tableTask) {
	if t.hasFailed() {
		t.config.secrets = append(t.config.secrets, r.dialer.secrets...)
		t.outcome = Outcome{Err: t.config.hideSecrets(t.outcome.Err)}
		return
	}
	t.hasSucceeded = true
	if t.outcome.Host == "" {
		t.outcome.Host = r.conn.address()
	}
}

// countStatement records a statement that was sent at the given time, and has just been answered.
func (r *round) countStatement(sentAt time.Time) {
	r.statements++
	r.busy += time.Since(sentAt)
}

// idleStatements returns about how many statements a round takes if nothing has changed.
func (r *round) idleStatements() int {
	return len(r.tables) + transactionStatements
}
