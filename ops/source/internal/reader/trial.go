package reader

// This file serves the callers that ask a single table outside of a round, such as the test of a new password before it takes effect.

import (
	"context"

	"postraft/ops/source/internal/conn"
)

// TryLookup runs Postfix's query for a table once, to find out whether its settings work. The error has no password.
func TryLookup(ctx context.Context, pool *conn.Pool, table Table) error {
	return withReader(ctx, pool, table, func(ctx context.Context, reader conn.TableReader) error {
		return tryLookup(ctx, reader, table.Query)
	})
}

// withReader calls use within a read-only transaction, on one host after the other until it succeeds. The error has no password.
func withReader(ctx context.Context, pool *conn.Pool, table Table, use func(context.Context, conn.TableReader) error) error {
	t := &task{Table: table}
	options := conn.Transaction{Access: conn.ReadOnly, StatementLimit: timeLeft(ctx)}
	login := table.Table // the driver and the file of settings
	err := pool.Use(ctx, login, func(ctx context.Context, connection *conn.Connection) error {
		transaction := newTransaction(connection, options, table.Driver.Traits())
		defer transaction.close(ctx)
		if err := transaction.restart(ctx); err != nil {
			return err
		}
		return use(ctx, connection.Table(t.work(connection)))
	})
	if err != nil {
		return table.Notes.Redact(err)
	}
	return nil
}
