package source

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"
)

// The reader shares its account with Postfix, and a server may limit what an account does. So the reader takes only a share of the
// statements, and says if even its one connection may be too many.

// accountShare is the fraction of an account's hourly statements that the reader may use.
const accountShare = 4

// accountLimits are the limits of an SQL account. Zero means none, or that the server does not tell.
type accountLimits struct {
	connections       int
	statementsPerHour int
}

// timeFor returns the time over which the reader must spread a number of statements.
func (l accountLimits) timeFor(statements int) time.Duration {
	if l.statementsPerHour == 0 {
		return 0
	}
	return time.Hour * time.Duration(accountShare*statements) / time.Duration(l.statementsPerHour)
}

// advice says why the limits are too low for the reader beside Postfix, or returns "". Each proxymap(8) process has a connection for each of
// the fallback copies, and a round without any change takes idleStatements.
func (l accountLimits) advice(kind string, fallbacks, idleStatements int, interval time.Duration) string {
	const usualProcesses = 2
	if needed := usualProcesses*fallbacks + 1; l.connections > 0 && l.connections < needed {
		setting := "max_user_connections"
		if kind == kindPgSQL {
			setting = "CONNECTION LIMIT"
		}
		return fmt.Sprintf("its %s is %d, but postraft needs one connection, and each proxymap(8) process needs %d; raise it to at least %d",
			setting, l.connections, fallbacks, needed)
	}
	if l.timeFor(idleStatements) > interval {
		roundsPerHour := int((time.Hour + interval - 1) / interval)
		return fmt.Sprintf("its max_queries_per_hour is %d, of which postraft takes a quarter, so changes arrive late; raise it to at least %d",
			l.statementsPerHour, accountShare*idleStatements*roundsPerHour)
	}
	return ""
}

var queriesPerHour = regexp.MustCompile(`MAX_QUERIES_PER_HOUR (\d+)`)

// readLimits ignores errors, because an older server or a proxy may refuse these statements.
func (s *mysqlSession) readLimits(ctx context.Context) accountLimits {
	var limits accountLimits
	_ = queryRows(ctx, s.conn, "SELECT @@max_user_connections", func(row [][]byte) error {
		limits.connections, _ = strconv.Atoi(string(row[0]))
		return nil
	})
	_ = queryRows(ctx, s.conn, "SHOW CREATE USER CURRENT_USER()", func(row [][]byte) error {
		if match := queriesPerHour.FindSubmatch(row[0]); match != nil {
			limits.statementsPerHour, _ = strconv.Atoi(string(match[1]))
		}
		return nil
	})
	return limits
}

func (s *pgsqlSession) readLimits(ctx context.Context) accountLimits {
	var limits accountLimits
	_ = s.readRows(ctx, "SELECT rolconnlimit FROM pg_roles WHERE rolname = session_user AND rolconnlimit > 0", func(row [][]byte) error {
		limits.connections, _ = strconv.Atoi(string(row[0]))
		return nil
	})
	return limits
}
