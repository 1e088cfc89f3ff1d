// Package dberr defines the errors that the readers of SQL and LDAP tables share.
package dberr

import "errors"

// These errors need a correction by the operator.
var (
	// ErrConfig means that the settings of a table are wrong.
	ErrConfig = errors.New("invalid source configuration")

	// ErrData means that a raft table cannot hold what the server has returned.
	ErrData = errors.New("invalid entries")

	// ErrLoginRefused means that a server has refused the login, or that the handshake has failed. Servers lock an account after a few
	// such attempts, and Postfix uses the same account, so the login must not be repeated soon.
	ErrLoginRefused = errors.New("the server has refused the login")

	// ErrLookupDenied means that the server has accepted the login, but the account lacks a privilege that Postfix's own query needs.
	ErrLookupDenied = errors.New("the account may not run Postfix's query")

	// ErrWrites means that a query has tried to change the database, which only a query that was written for postraft may do.
	ErrWrites = errors.New("its query writes to the database, and postraft only reads")

	// ErrUnsafeEdit means that an edit of Postfix's file would let its author use the agent's rights. Only the operator can make it.
	ErrUnsafeEdit = errors.New("the edit needs the operator's consent")
)

// These errors may pass.
var (
	// ErrUnreachable means that a login has failed without being refused. The server may be down or busy.
	ErrUnreachable = errors.New("the server cannot be reached")

	// ErrTooSlow means that a query was ended because it had exceeded its time limit.
	ErrTooSlow = errors.New("the query takes too long")
)

// WithKind returns an error that has the text of err, and that errors.Is finds to be kind as well as err.
func WithKind(kind, err error) error {
	return &kindError{kind: kind, cause: err}
}

type kindError struct {
	kind  error
	cause error
}

func (e *kindError) Error() string   { return e.cause.Error() }
func (e *kindError) Unwrap() []error { return []error{e.kind, e.cause} }
