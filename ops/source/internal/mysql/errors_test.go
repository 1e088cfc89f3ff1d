package mysql

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"testing"

	gomysql "github.com/go-sql-driver/mysql"
)

// TestIsRefusal ensures that only the failures which need a correction are refusals. Any other must be retried soon.
func TestIsRefusal(t *testing.T) {
	for _, test := range []struct {
		err  error
		want bool
	}{
		{err: &gomysql.MySQLError{Number: 1045, Message: "wrong password"}, want: true},
		{err: &gomysql.MySQLError{Number: 1044, Message: "no access to the database"}, want: true},
		{err: &gomysql.MySQLError{Number: 1862, Message: "expired password"}, want: true},
		{err: &gomysql.MySQLError{Number: 1820, Message: "expired password, in MariaDB"}, want: true},
		{err: &gomysql.MySQLError{Number: 9999, SQLState: [5]byte([]byte("28000")), Message: "a proxy's refusal"}, want: true},
		{err: x509.UnknownAuthorityError{}, want: true},
		{err: gomysql.ErrNoTLS, want: true},
		{err: &net.OpError{Op: "remote error", Err: errors.New("bad certificate")}, want: true},

		{err: &gomysql.MySQLError{Number: 1040, Message: "too many connections"}},
		{err: &gomysql.MySQLError{Number: 1049, Message: "unknown database"}},
		{err: &net.OpError{Op: "dial", Err: errors.New("connection refused")}},
		{err: gomysql.ErrInvalidConn},
		{err: gomysql.ErrMalformPkt},
		{err: context.DeadlineExceeded},
	} {
		if got := isRefusal(fmt.Errorf("host: %w", test.err)); got != test.want {
			t.Errorf("%v: got %v", test.err, got)
		}
	}
}
