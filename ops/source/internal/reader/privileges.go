package reader

// A server that denies Postfix a privilege is up, and its rows keep changing. The caller must not treat that as an outage, so it needs to
// know. But most queries of a round are the reader's own, and may need privileges that Postfix does not. So after a denial, this file
// runs Postfix's query, and reports the denial only if that query gets one too.

import (
	"context"
	"errors"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
)

// confirmDenial makes the error of a table a dberr.ErrLookupDenied, if the account lacks a privilege that Postfix's query needs.
func (a *attempt) confirmDenial(ctx context.Context, t *task) {
	if errors.Is(t.outcome.Err, conn.ErrNoPrivilege) && a.isLookupDenied(ctx, t) {
		t.outcome.Err = dberr.WithKind(dberr.ErrLookupDenied, t.outcome.Err)
	}
}

func (a *attempt) isLookupDenied(ctx context.Context, t *task) bool {
	table := t.Table
	if !t.isCopy() {
		query, err := NewQuery(table.Table)
		if err != nil {
			return false // The file of this source has no query of Postfix.
		}
		table.Query = query
	}
	reader := a.connection.Table(t.work(a.connection))
	err := a.transaction.use(ctx, func(int) error {
		return a.query(ctx, func(ctx context.Context) error {
			return tryLookup(ctx, reader, table)
		})
	})
	return errors.Is(err, conn.ErrNoPrivilege)
}
