package agent

import (
	"context"
	"errors"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/stale"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/postfix/mta"
)

// lagQueryTimeout limits how long virtual(8) waits if the agent has yet to read its configuration. Its mail is deferred after that.
const lagQueryTimeout = 5 * time.Second

// LacksMailbox implements proxy.MailboxChecker. It returns true only if it is certain that a table has no mailbox for an address, because
// the message then bounces. It returns false in any doubt, as when the table may be out of date.
func (a *fullAgent) LacksMailbox(configDir, tableName, address string) bool {
	if !strings.Contains(address, "@") {
		return !a.mayLackExtendedAlias(configDir, tableName, address)
	}

	// Staleness is checked before the table is read. In the other order, the node could catch up in between, and an outdated
	// version of the table would pass for current.
	if _, isStale := a.staleness.Of(tableName); isStale {
		return false
	}

	// The address may also be a new alias in another table that is stale. smtpd(8) would then defer it at its last lookup,
	// which is the one for the catch-all @domain. So the same question is asked for that key.
	catchAll := "@" + mailaddr.Domain(address)
	lastMiss := stale.Miss{Table: dict.RaftType + ":" + tableName, RaftTable: tableName, Key: []byte(catchAll)}
	if a.staleness.CheckMiss(configDir, lastMiss) != nil {
		return false
	}

	state, err := a.node.State()
	if err != nil {
		return false
	}
	table, exists := state.Table(tableName)
	if !exists {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), lagQueryTimeout)
	defer cancel()
	instance, err := a.postfix.LastGoodIn(ctx, configDir)
	if err != nil {
		return false // The status reports an unreadable configuration.
	}
	defer instance.Close()
	return !mirror.MayHaveMailbox(instance.Config, table, address) && !mayBeOnServer(ctx, instance, tableName, address)
}

// mayBeOnServer reports whether the SQL or LDAP table that a raft table has replaced may have a mailbox for an address. smtpd(8) accepts
// such a recipient before the next sync.
func mayBeOnServer(ctx context.Context, instance *mta.Instance, tableName, address string) bool {
	for _, key := range mirror.MailboxKeys(instance.Config, address) {
		answer, err := instance.AskOriginal(ctx, tableName, key)
		if answer.Found || err != nil && !errors.Is(err, mta.ErrNotAsked) {
			return true
		}
	}
	return false
}

// mayLackExtendedAlias reports whether local(8) may have read a mirror that lacks an alias such as dev-team, given the user "dev".
func (a *fullAgent) mayLackExtendedAlias(configDir, tableName, user string) bool {
	table, exists := a.node.FSM().State().Table(tableName)
	if !exists || !a.tableJobs.hasLaggingMirror(tableName, table.Version) {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), lagQueryTimeout)
	defer cancel()
	instance, err := a.postfix.LastGoodIn(ctx, configDir)
	if err != nil {
		return true
	}
	defer instance.Close()
	return mirror.HasExtendedAlias(instance.Config, table, user)
}
