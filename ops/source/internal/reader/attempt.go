package reader

// All work on a table goes through the method step, which tells two kinds of failure apart:
//
//   - The connection still works, for example after a syntax error. Only that table fails, and step returns nil.
//   - The connection is lost. Then step returns the error, which ends the attempt, so that the round can try another host.

import (
	"context"
	"fmt"
	"slices"
	"time"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
)

// serverGrace is how long the reader waits beyond the limit of a statement. If the server aborts it in that time, the connection survives.
const serverGrace = time.Second

// An attempt holds the state of the work on one host.
type attempt struct {
	*round // has what all attempts share: the request, the history, the limits, and the totals of statements and busy time

	connection  *conn.Connection
	transaction *transaction

	sources []*task
	copies  []*task
	rows    map[string]*serverRows // the server's tables that have been read for the copies, by their names on the server

	hasShrunk bool  // a source or a server's table has fewer rows than in the previous reading
	culprit   *task // the table that was being read when the connection was lost, or nil
}

func newAttempt(r *round, connection *conn.Connection, group []*task, access conn.Access) *attempt {
	a := &attempt{round: r, connection: connection}
	options := conn.Transaction{Access: access, StatementLimit: r.statementLimit}
	a.transaction = newTransaction(connection, options, group[0].Driver.Traits())
	for _, t := range group {
		if t.isCopy() {
			a.copies = append(a.copies, t)
		} else {
			a.sources = append(a.sources, t)
		}
	}
	return a
}

// run finishes the tasks. It returns errAllFailed, or the error with which the connection was lost, or nil.
func (a *attempt) run(ctx context.Context) error {
	defer func() {
		a.transaction.close(ctx)
		begun := a.transaction.serial
		a.statements += begun * transactionStatements // Each BEGIN and ROLLBACK counts towards the account's hourly limit.
	}()
	a.accountLimits = a.connection.AccountLimits(ctx)

	if err := a.readSnapshot(ctx); err != nil {
		return err
	}
	// The rest may take long, so it must not hold the locks of the snapshot, behind which an ALTER TABLE and then Postfix would wait.
	a.transaction.expireSoon(ctx)
	for _, t := range a.sources {
		if err := a.step(ctx, t, a.correctCapitals); err != nil {
			return err
		}
	}
	for _, t := range workingTasks(a.sources) {
		a.completeSource(ctx, t)
	}
	if err := a.updateCopies(ctx); err != nil {
		return err
	}

	for _, t := range a.group() {
		t.outcome.Err = a.classifyDenial(ctx, t, t.outcome.Err)
		a.finish(t)
	}
	if len(workingTasks(a.group())) == 0 {
		return errAllFailed
	}
	return nil
}

func (a *attempt) group() []*task {
	return slices.Concat(a.sources, a.copies)
}

// step does some work for a table, unless that has failed already. If the connection still works, an error becomes the outcome of the
// table. Otherwise step returns it.
func (a *attempt) step(ctx context.Context, t *task, work func(context.Context, *task) error) error {
	if t.hasFailed() {
		return nil
	}
	err := work(ctx, t)
	if err == nil {
		return nil
	}
	if !a.transaction.isConnected(ctx) {
		a.culprit = t
		return err
	}
	t.outcome = Outcome{Err: fmt.Errorf("%s: %w", a.connection.Address(), err)}
	return nil
}

// query runs one query within the time limit, and counts it.
func (a *attempt) query(ctx context.Context, run func(context.Context) error) error {
	if a.statementLimit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, a.statementLimit+serverGrace)
		defer cancel()
	}

	start := time.Now()
	err := run(ctx)
	took := time.Since(start)
	a.statements++
	a.busy += took

	// The time decides, and not the error. Some functions merely return early when the server aborts them, so the result may look complete.
	if a.statementLimit > 0 && took >= a.statementLimit {
		return fmt.Errorf("%w: it has not finished within %v", dberr.ErrTooSlow, a.statementLimit)
	}
	return err
}

// finish makes the outcome of a table final.
func (a *attempt) finish(t *task) {
	t.isFinished = true
	if !t.hasFailed() {
		t.outcome.Host = a.connection.Address()
		return
	}
	t.Notes.AddSecrets(a.connection.LoginNotes.Secrets()...)
	t.outcome = Outcome{Err: t.Notes.Redact(t.outcome.Err)}
	a.connection.NoteFailure()
	if t.isCopy() {
		a.history.forgetCopy(t) // Its plan may be outdated, so the next round makes a new one.
	}
}
