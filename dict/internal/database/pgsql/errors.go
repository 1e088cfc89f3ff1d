package pgsql

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// These are SQLSTATE codes and classes, under the names that PostgreSQL's manual uses.
const (
	protocolViolation         = "08P01"
	untranslatableCharacter   = "22P05"
	readOnlyTransaction       = "25006"
	invalidAuthorizationClass = "28"
	insufficientPrivilege     = "42501"
)

// stateOf returns the SQLSTATE with which a server has answered, or "" if the error is no answer.
func stateOf(err error) string {
	answer, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return ""
	}
	return answer.Code
}

// isRefusal reports whether the error of a login will persist until somebody corrects the file or the account. Repeating such a login can
// get the host banned, and Postfix shares it with the agent. A server that is merely down or busy must be tried again soon.
//
// PgBouncer reports every failure as a protocol violation, whether the password is wrong or it has too many clients. So that code counts
// only if it was the answer to the password.
func isRefusal(err error, hasFailedPassword bool) bool {
	state := stateOf(err)
	if state == protocolViolation {
		return hasFailedPassword
	}
	return strings.HasPrefix(state, invalidAuthorizationClass) || state == insufficientPrivilege
}

// A handshakeLog remembers the connections of one login, which may be several: with and without TLS, and to each host of a URI.
type handshakeLog struct {
	frontends []*pgproto3.Frontend
}

// newFrontend is the library's BuildFrontend.
func (l *handshakeLog) newFrontend(r io.Reader, w io.Writer) *pgproto3.Frontend {
	frontend := pgproto3.NewFrontend(r, w)
	l.frontends = append(l.frontends, frontend)
	return frontend
}

// hasFailedPassword reports whether a server has asked for the password, and has not confirmed it.
func (l *handshakeLog) hasFailedPassword() bool {
	requests := []uint32{pgproto3.AuthTypeCleartextPassword, pgproto3.AuthTypeMD5Password, pgproto3.AuthTypeSASL, pgproto3.AuthTypeSASLContinue}
	return slices.ContainsFunc(l.frontends, func(frontend *pgproto3.Frontend) bool {
		return slices.Contains(requests, frontend.GetAuthType())
	})
}
