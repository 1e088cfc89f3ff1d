package source

import (
	"context"
	"fmt"
	"strings"
)

// withSnapshot calls use on one host after the other, until it succeeds. On an SQL server, use runs in a read-only transaction, in which
// all queries see the same moment of the database. An LDAP server has no transactions.
func (f *file) withSnapshot(ctx context.Context, use func(context.Context, *connection, accountLimits) error) error {
	if f.kind == kindLDAP && strings.EqualFold(f.settings["bind"], "sasl") {
		return errSASL
	}
	return f.withConnection(ctx, func(ctx context.Context, conn *connection) (canRepeat bool, err error) {
		server, isSQL := conn.session.(sqlSession)
		if !isSQL {
			defer context.AfterFunc(ctx, conn.close)() // A search has no limit of its own.
			return true, use(ctx, conn, accountLimits{})
		}
		limits, err := server.begin(ctx)
		if err != nil {
			return true, fmt.Errorf("start a transaction: %w", err)
		}
		defer server.end(ctx)
		return true, use(ctx, conn, limits)
	})
}
