package reader

// "Permission denied" during the sync of an SQL or LDAP table can mean two things:
//
//	GRANT                             the sync reads   Postfix reads   meaning
//	none on the table                 alias.*          alias.goto      Postfix's lookups fail too
//	only on the columns of a lookup   alias.*          alias.goto      only the sync fails, and Postfix is not affected
//
// In the first case the server is up and its rows keep changing, so the caller must not treat the error as an outage. This file tells the
// cases apart by running Postfix's query once, with an invented key.

import (
	"context"
	"errors"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/dberr"
)

// classifyDenial returns syncErr, the error of the sync of one table. It marks the error as dberr.ErrLookupDenied if Postfix's query is
// denied too.
func (a *attempt) classifyDenial(ctx context.Context, t *task, syncErr error) error {
	if !errors.Is(syncErr, conn.ErrNoPrivilege) {
		return syncErr
	}
	query, err := postfixQueryOf(t.Table)
	if err != nil {
		return syncErr // The table's file has no usable query for a lookup, so there is nothing to try.
	}
	lookupErr := a.tryPostfixQuery(ctx, t, query)
	if !errors.Is(lookupErr, conn.ErrNoPrivilege) {
		return syncErr
	}
	return dberr.WithKind(dberr.ErrLookupDenied, syncErr)
}

// postfixQueryOf returns the query that Postfix runs for a lookup in a table.
func postfixQueryOf(table Table) (*copyfill.Query, error) {
	if table.Query != nil {
		return table.Query, nil // A fallback copy is filled with that query, so it has been parsed already.
	}
	configuration := table.Table // Postfix's .cf file, with its driver
	return NewQuery(configuration)
}

// tryPostfixQuery looks up an invented key, on the connection of the sync and within its time limit for one statement. The denied statement
// has left that connection usable, as it must for the other tables of the database.
func (a *attempt) tryPostfixQuery(ctx context.Context, t *task, query *copyfill.Query) error {
	server := a.connection.Table(t.work(a.connection))
	lookUp := func(ctx context.Context) error {
		return tryLookup(ctx, server, query)
	}
	lookUpWithTimeLimit := func(_ int) error { // Only the error matters, and not which transaction has produced it.
		return a.query(ctx, lookUp)
	}
	return a.transaction.use(ctx, lookUpWithTimeLimit)
}
