package reader

// This file decides which tables of a round share a transaction, and what happens after a failure. There are two kinds:
//
//   - One table fails, for example because its query is wrong. The error becomes the outcome of that table, and the others are still read.
//   - The connection fails. The work on one host is called an attempt, and the round then makes another attempt on the next host.
//
// Invariant: the outcomes of two attempts are never mixed, because two hosts may show different moments.

import (
	"context"
	"errors"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/source/internal/conn"
)

// transactionStatements is the number of statements that begin and end a transaction.
const transactionStatements = 2

// errAllFailed makes a round try the next host, although the connection works.
var errAllFailed = errors.New("no table can be read")

// A round holds the state of one call of Reader.Read.
type round struct {
	request Request
	history *history
	tasks   []*task // one for each of request.Tables

	statementLimit time.Duration      // the time after which the server aborts a statement; 0 for none
	accountLimits  conn.AccountLimits // of the host that was reached last

	// These are totals of all attempts.
	statements int           // sent to the server
	busy       time.Duration // spent waiting for the server
}

func newRound(ctx context.Context, request Request, seen *history) *round {
	r := &round{
		request:        request,
		history:        seen,
		statementLimit: dict.StricterLimit(request.StatementLimit, timeLeft(ctx)),
	}
	for _, table := range request.Tables {
		r.tasks = append(r.tasks, &task{Table: table})
	}
	return r
}

// timeLeft returns the time until the deadline of a context, rounded up to whole seconds. It returns 0 if there is no deadline.
func timeLeft(ctx context.Context) time.Duration {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		return 0
	}
	return max(time.Until(deadline), 0).Truncate(time.Second) + time.Second
}

// run finishes the tasks. An error means that the database as a whole has failed, and leaves some of them unfinished.
func (r *round) run(ctx context.Context) error {
	var shared []*task
	for _, t := range r.tasks {
		if t.canShareSnapshot() {
			shared = append(shared, t)
			continue
		}
		if err := r.readGroup(ctx, []*task{t}, t.Access); err != nil {
			return err
		}
	}
	return r.readGroup(ctx, shared, conn.ReadOnly)
}

// readGroup reads some tables in one transaction.
//
// The query of one table may hang, or break the connection, on every host. So the table that was being read at a failure is left out, and
// the others are read without it. If that works, the table alone is to blame.
func (r *round) readGroup(ctx context.Context, group []*task, access conn.Access) error {
	if len(group) == 0 {
		return nil
	}
	culprit, err := r.readOnAnyHost(ctx, group, access)
	if err == nil || culprit == nil || len(r.tasks) == 1 || ctx.Err() != nil {
		return err
	}

	others := slices.DeleteFunc(slices.Clone(group), func(t *task) bool { return t == culprit })
	if err := r.readGroup(ctx, others, access); err != nil {
		return err
	}
	culprit.outcome = Outcome{Err: culprit.Notes.Redact(err)}
	culprit.isFinished = true
	return nil
}

// readOnAnyHost makes an attempt on one host after the other, until at least one table has been read. After an error, no task of the group
// is finished, and culprit is the one during which the last connection was lost, if any.
func (r *round) readOnAnyHost(ctx context.Context, group []*task, access conn.Access) (culprit *task, err error) {
	var lastErr error
	err = r.request.Pool.Use(ctx, group[0].Table.Table, func(ctx context.Context, connection *conn.Connection) error {
		if lastErr != nil {
			r.discard(group)
		}
		a := newAttempt(r, connection, group, access)
		lastErr = a.run(ctx)
		culprit = a.culprit
		return lastErr
	})
	if err == nil || errors.Is(lastErr, errAllFailed) {
		return nil, nil // The database works, even if each table has an error of its own.
	}
	r.discard(group)
	return culprit, group[0].Notes.Redact(err)
}

// discard forgets what an attempt has found out about some tables. Their copies must be updated again, even if the rows stay as they are.
func (r *round) discard(group []*task) {
	for _, t := range group {
		t.taskState = taskState{}
		if t.isCopy() {
			r.history.copyOf(t).isCurrent = false
		}
	}
}

func (r *round) unfinishedTasks() []*task {
	return slices.DeleteFunc(slices.Clone(r.tasks), func(t *task) bool { return t.isFinished })
}

// result returns the result of the round. err is the failure of the database, if any, and becomes the outcome of the affected tasks.
func (r *round) result(err error, affected []*task) Result {
	for _, t := range affected {
		t.outcome = Outcome{Err: err}
	}
	result := Result{
		Err:         err,
		Busy:        r.busy,
		MinInterval: r.accountLimits.TimeFor(r.statements),
	}
	demand := conn.Demand{IdleStatements: len(r.tasks) + transactionStatements, Interval: r.request.Interval}
	for _, t := range r.tasks {
		result.Outcomes = append(result.Outcomes, t.outcome)
		if t.isCopy() {
			demand.LiveTables++
		}
	}
	if demand.Interval > 0 {
		result.Advice = r.accountLimits.Advice(demand)
	}
	return result
}
