package conn

// The reader shares its account with Postfix, and a server may limit what an account does. So the reader takes only a share of the
// statements, and says if even its one connection may be too many.

import (
	"fmt"
	"time"
)

const (
	// accountShare is the inverse of the fraction of an account's hourly statements that the reader may use.
	accountShare = 4

	// usualProxymapProcesses is the number of proxymap(8) processes on a quiet relay.
	usualProxymapProcesses = 2
)

// AccountLimits are the limits of an account. Zero means that there is none, or that the server does not tell.
type AccountLimits struct {
	Connections       int
	ConnectionsName   string // what the server calls that limit, such as "max_user_connections"
	StatementsPerHour int
}

// TimeFor returns the time over which the reader must spread a number of statements.
func (l AccountLimits) TimeFor(statements int) time.Duration {
	if l.StatementsPerHour == 0 {
		return 0
	}
	return time.Hour * time.Duration(accountShare*statements) / time.Duration(l.StatementsPerHour)
}

// A Demand is what Postfix and the reader need of an account.
type Demand struct {
	LiveTables     int           // the tables that Postfix looks up on the server; each proxymap(8) process has a connection for each
	IdleStatements int           // the statements of a round that finds no change
	Interval       time.Duration // between two rounds
}

// Advice says why the limits are too low for a demand, or returns "".
func (l AccountLimits) Advice(demand Demand) string {
	neededConnections := usualProxymapProcesses*demand.LiveTables + 1
	if l.Connections > 0 && l.Connections < neededConnections {
		return fmt.Sprintf("its %s is %d, but postraft needs one connection, and each proxymap(8) process needs %d; raise it to at least %d",
			l.ConnectionsName, l.Connections, demand.LiveTables, neededConnections)
	}
	if l.TimeFor(demand.IdleStatements) > demand.Interval {
		roundsPerHour := int((time.Hour + demand.Interval - 1) / demand.Interval)
		return fmt.Sprintf("its max_queries_per_hour is %d, of which postraft takes a quarter, so changes arrive late; raise it to at least %d",
			l.StatementsPerHour, accountShare*demand.IdleStatements*roundsPerHour)
	}
	return ""
}
