package mysql

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"io/fs"
	"net"
	"slices"

	gomysql "github.com/go-sql-driver/mysql"

	"postraft/ops/source/internal/sqltable"
)

// These are the error numbers of MySQL and MariaDB, under the names that their manuals use.
const (
	erDBAccessDenied          = 1044
	erAccessDenied            = 1045
	erParseError              = 1064
	erHostIsBlocked           = 1129
	erHostNotPrivileged       = 1130
	erTableAccessDenied       = 1142
	erColumnAccessDenied      = 1143
	erSpecificAccessDenied    = 1227
	erNotSupportedAuthMode    = 1251
	erMixOfCollations         = 1267
	erMixOf3Collations        = 1270
	erMixOfManyCollations     = 1271
	erInvalidString           = 1300
	erProcAccessDenied        = 1370
	erPluginIsNotLoaded       = 1524
	erAccessDeniedNoPassword  = 1698
	erReadOnlyTransaction     = 1792
	erMustChangePassword      = 1820
	erMustChangePasswordLogin = 1862
	erAccountLocked           = 3118
	erSecureTransportRequired = 3159
	erTooManyFailures         = 3955
	erUserIsBlocked           = 4150
	erMariaDBAccountLocked    = 4151
)

func hasNumber(err error, numbers ...uint16) bool {
	answer, ok := errors.AsType[*gomysql.MySQLError](err)
	return ok && slices.Contains(numbers, answer.Number)
}

// isAnswer reports whether an error has come from the server, so that the connection is still in order.
func isAnswer(err error) bool {
	_, ok := errors.AsType[*gomysql.MySQLError](err)
	return ok
}

// isRefusal reports whether the error of a login will persist until somebody corrects the file or the account. Repeating such a login can
// lock the account or block the host, and Postfix shares both with the agent. A server that is merely down or busy must be tried again soon.
func isRefusal(err error) bool {
	if answer, ok := errors.AsType[*gomysql.MySQLError](err); ok {
		const invalidAuthorization = "28000"
		return string(answer.SQLState[:]) == invalidAuthorization || hasNumber(err,
			erAccessDenied, erAccessDeniedNoPassword, erDBAccessDenied,
			erMustChangePassword, erMustChangePasswordLogin,
			erAccountLocked, erMariaDBAccountLocked, erTooManyFailures, erUserIsBlocked,
			erHostIsBlocked, erHostNotPrivileged,
			erNotSupportedAuthMode, erPluginIsNotLoaded, erSecureTransportRequired)
	}

	// Any other error has ended a handshake, unless the server was not reached or has gone. TLS reports its alerts as a net.OpError.
	if netErr, ok := errors.AsType[*net.OpError](err); ok {
		return netErr.Op == "remote error" || netErr.Op == "local error"
	}
	if _, isFileErr := errors.AsType[*fs.PathError](err); isFileErr {
		return false
	}
	transient := []error{
		context.Canceled, context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, driver.ErrBadConn,
		gomysql.ErrInvalidConn, gomysql.ErrMalformPkt, gomysql.ErrPktSync,
	}
	return !slices.ContainsFunc(transient, func(target error) bool { return errors.Is(err, target) })
}

// lacksPrivilege reports whether a server has refused a query because of the grants of the account.
func lacksPrivilege(err error) bool {
	return hasNumber(err, erDBAccessDenied, erTableAccessDenied, erColumnAccessDenied, erSpecificAccessDenied, erProcAccessDenied)
}

// isCausedByKey reports whether a server has refused a lookup because of the key or of its rows, so that other keys may work.
func isCausedByKey(err error) bool {
	answer, ok := errors.AsType[*gomysql.MySQLError](err)
	if !ok {
		return false
	}
	isCharacterSetError := hasNumber(err, erMixOfCollations, erMixOf3Collations, erMixOfManyCollations, erInvalidString)
	return isCharacterSetError || sqltable.IsCausedByValues(string(answer.SQLState[:]))
}
