package sqltable

// A server sends the rows of a result without being asked for each. If the receiver of a row fails, for example at its memory limit, the
// rest must either be skipped, or the connection be closed. The other tables of the database share that connection, so this file skips for a
// moment, and gives up only on a long result.

import (
	"context"
	"sync/atomic"
	"time"
)

// drainTime is how long the rest of a result is skipped after an error.
const drainTime = time.Second

// dump passes the rows of the query that lists all entries of a table to take.
func (r *Reader) dump(ctx context.Context, query string, take RowFunc) error {
	receiver := &rowReceiver{take: take, received: r.Work.Received}
	err := r.Querier.Dump(ctx, r.Work, query, receiver.receive)
	return receiver.finish(err)
}

// rows passes the rows of any other query to take.
func (r *Reader) rows(ctx context.Context, query string, take RowFunc) error {
	receiver := &rowReceiver{take: take, received: r.Work.Received}
	err := r.Querier.Rows(ctx, query, receiver.receive)
	return receiver.finish(err)
}

// A rowReceiver passes the rows of one result to take, until that fails.
type rowReceiver struct {
	take     RowFunc
	received *atomic.Int64 // counts the rows and the end of the result, which show that the server does not hang

	takeErr  error
	failedAt time.Time
}

// receive is the RowFunc for the Querier, which closes its session if this returns an error.
func (r *rowReceiver) receive(row [][]byte) error {
	r.received.Add(1)
	if r.takeErr != nil {
		if time.Since(r.failedAt) > drainTime {
			return r.takeErr
		}
		return nil
	}
	if err := r.take(row); err != nil {
		r.takeErr = err
		r.failedAt = time.Now()
	}
	return nil
}

// finish returns the error of the whole result, given that of the Querier.
func (r *rowReceiver) finish(queryErr error) error {
	r.received.Add(1)
	if r.takeErr != nil {
		return r.takeErr
	}
	return queryErr
}
