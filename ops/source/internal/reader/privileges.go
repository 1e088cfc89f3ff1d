package reader

// "Permission denied" during a sync can mean two things:
//
//   - Postfix's own query is denied too. The server is up and its rows keep changing, so the caller must not treat this as an outage.
//   - Only a query of the sync is denied, for example because it reads more columns than Postfix does. Postfix is not affected.
//
// This file tells them apart by running Postfix's query once, with an invented key.

import (
	"context"
	"errors"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
)

// classifyDenial returns syncErr, the error of the sync of one table. It marks the error as dberr.ErrLookupDenied if Postfix's query is
// denied too.
func (a *attempt) classifyDenial(ctx context.Context, t *task, syncErr error) error {
	if !errors.Is(syncErr, conn.ErrNoPrivilege) {
		return syncErr
	}
	table, hasQuery := withPostfixQuery(t.Table)
	if !hasQuery {
		return syncErr
	}
	tableReader := a.connection.Table(t.work(a.connection))
	lookupErr := a.runPostfixQuery(ctx, tableReader, table)
	if !errors.Is(lookupErr, conn.ErrNoPrivilege) {
		return syncErr
	}
	return dberr.WithKind(dberr.ErrLookupDenied, syncErr)
}

// withPostfixQuery returns the table with its Query set to the one that Postfix runs for a lookup. hasQuery is false if the table's
// configuration file has no usable lookup query.
func withPostfixQuery(table Table) (result Table, hasQuery bool) {
	if table.Query != nil {
		return table, true // A fallback copy is filled with that query, so it has it already.
	}
	query, err := NewQuery(table.Table)
	if err != nil {
		return Table{}, false
	}
	table.Query = query
	return table, true
}

// runPostfixQuery looks up an invented key, in the transaction of the sync and within its time limit for one statement.
func (a *attempt) runPostfixQuery(ctx context.Context, tableReader conn.TableReader, table Table) error {
	lookup := func(ctx context.Context) error {
		return tryLookup(ctx, tableReader, table)
	}
	// The result is discarded, so the serial number of the transaction does not matter.
	return a.transaction.use(ctx, func(serial int) error {
		return a.query(ctx, lookup)
	})
}
