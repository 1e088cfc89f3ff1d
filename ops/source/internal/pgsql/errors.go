package pgsql

import (
	"errors"
	"io"
	"regexp"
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
	undefinedFunction         = "42883"
	undefinedTable            = "42P01"
)

// databasePath matches the directory of a database, such as base/16384, which is the same in every translation of a message.
var databasePath = regexp.MustCompile(`\b(base|pg_tblspc)/[0-9]+`)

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
	return lacksPrivilege(err) || strings.HasPrefix(state, invalidAuthorizationClass)
}

// lacksPrivilege reports whether a server has refused a login or a query because of the grants of the account.
func lacksPrivilege(err error) bool {
	return stateOf(err) == insufficientPrivilege && !isFileAccessError(err)
}

// isFileAccessError reports whether the server has failed to use one of its own files, for example because its disk has become read-only.
//
// PostgreSQL reports EROFS, EACCES and EPERM with the same code as a missing privilege, and it translates its messages. But each error
// also names the source file and the function that have raised it. A place that is not listed here counts as a check of privileges.
func isFileAccessError(err error) bool {
	answer, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}
	if answer.Routine == "InitPostgres" {
		// This function also refuses a role that is no superuser, as during a binary upgrade. Only its error about a file has a path.
		return databasePath.MatchString(answer.Message)
	}
	storageFiles := []string{"md.c", "fd.c", "buffile.c", "relmapper.c", "slru.c", "xlog.c", "dsm_impl.c"}

	// The source files of these functions also check privileges.
	storageFunctions := []string{"ValidatePgVersion", "internal_load_library"}
	return slices.Contains(storageFiles, answer.File) || slices.Contains(storageFunctions, answer.Routine)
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
