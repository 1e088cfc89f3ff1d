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
// PgBouncer reports every failure as a protocol violation, so that code counts only as the answer to a SCRAM proof. With the other methods,
// a correct password gets the same answer as a wrong one while the server behind PgBouncer is starting.
func isRefusal(err error, hasFailedProof bool) bool {
	state := stateOf(err)
	if state == protocolViolation {
		return hasFailedProof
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

// hasFailedProof reports whether a server has sent its SCRAM challenge, and has not confirmed the proof of the password.
func (l *handshakeLog) hasFailedProof() bool {
	return slices.ContainsFunc(l.frontends, func(frontend *pgproto3.Frontend) bool {
		return frontend.GetAuthType() == pgproto3.AuthTypeSASLContinue
	})
}
