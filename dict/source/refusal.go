package source

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"io/fs"
	"net"
	"strings"

	"github.com/go-ldap/ldap/v3"
	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// A server locks an account after a few wrong passwords, and MySQL blocks a host after too many failed handshakes. Postfix shares both with
// the agent. So this file tells such a refusal from a server that is merely down or busy, and a Pool does not repeat it.

// ErrLoginRefused means that a server has refused the login, or that the handshake has failed. Trying again may lock Postfix out.
var ErrLoginRefused = errors.New("the server has refused the login")

// A refusedError is an ErrLoginRefused with the text of its cause.
type refusedError struct {
	cause error
}

func (e refusedError) Error() string { return e.cause.Error() }
func (e refusedError) Unwrap() error { return ErrLoginRefused }

// isRefusal reports whether the error of a login counts against the account or the host.
func isRefusal(kind string, err error) bool {
	switch kind {
	case kindMySQL:
		return isMySQLRefusal(err)
	case kindPgSQL:
		const invalidAuthorization = "28"
		refusal, isAnswer := errors.AsType[*pgconn.PgError](err)
		return isAnswer && strings.HasPrefix(refusal.Code, invalidAuthorization)
	default:
		// Some servers report an account that is already locked with one of the last two codes.
		return ldap.IsErrorAnyOf(err, ldap.LDAPResultInvalidCredentials, ldap.LDAPResultInappropriateAuthentication,
			ldap.LDAPResultConstraintViolation, ldap.LDAPResultUnwillingToPerform)
	}
}

func isMySQLRefusal(err error) bool {
	const (
		erHostIsBlocked      = 1129
		erHostNotPrivileged  = 1130
		erAccessDeniedPlugin = 1698
		erAccountLocked      = 3118
		erTooManyFailures    = 3955
		erUserIsBlocked      = 4150
		erMariaDBLocked      = 4151
	)
	if _, isAnswer := errors.AsType[*mysql.MySQLError](err); isAnswer {
		return isMySQLError(err, erAccessDenied, erSecureTransportRequired, erHostIsBlocked, erHostNotPrivileged, erAccessDeniedPlugin,
			erAccountLocked, erTooManyFailures, erUserIsBlocked, erMariaDBLocked)
	}

	// Any other error has ended a handshake, unless the server was not reached or has gone. TLS reports its alerts as a net.OpError.
	if netErr, isNetErr := errors.AsType[*net.OpError](err); isNetErr {
		return netErr.Op == "remote error" || netErr.Op == "local error"
	}
	if _, isFileErr := errors.AsType[*fs.PathError](err); isFileErr {
		return false
	}
	for _, passing := range []error{context.Canceled, context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, driver.ErrBadConn, mysql.ErrInvalidConn} {
		if errors.Is(err, passing) {
			return false
		}
	}
	return true
}
