package source

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/go-ldap/ldap/v3"
	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// TestIsRefusal ensures that only the failures which count against an account or a host are refusals. Any other must be retried soon.
func TestIsRefusal(t *testing.T) {
	for _, test := range []struct {
		kind string
		err  error
		want bool
	}{
		{kind: kindMySQL, err: &mysql.MySQLError{Number: erAccessDenied}, want: true},
		{kind: kindMySQL, err: x509.UnknownAuthorityError{}, want: true},
		{kind: kindMySQL, err: mysql.ErrNoTLS, want: true},
		{kind: kindMySQL, err: &net.OpError{Op: "remote error", Err: errors.New("bad certificate")}, want: true},
		{kind: kindPgSQL, err: &pgconn.PgError{Code: "28P01"}, want: true},
		{kind: kindLDAP, err: ldap.NewError(ldap.LDAPResultInvalidCredentials, errors.New("no")), want: true},

		{kind: kindMySQL, err: &mysql.MySQLError{Number: 1040, Message: "too many connections"}},
		{kind: kindMySQL, err: &mysql.MySQLError{Number: 1049, Message: "unknown database"}},
		{kind: kindMySQL, err: &net.OpError{Op: "dial", Err: errors.New("connection refused")}},
		{kind: kindMySQL, err: mysql.ErrInvalidConn},
		{kind: kindMySQL, err: context.DeadlineExceeded},
		{kind: kindPgSQL, err: &pgconn.PgError{Code: "57P03", Message: "starting up"}},
		{kind: kindLDAP, err: ldap.NewError(ldap.ErrorNetwork, errors.New("connection closed"))},
	} {
		if got := isRefusal(test.kind, fmt.Errorf("host: %w", test.err)); got != test.want {
			t.Errorf("%s: %v: got %v", test.kind, test.err, got)
		}
	}
}
