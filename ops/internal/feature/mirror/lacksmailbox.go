package mirror

// This file decides whether a message bounces or is deferred after virtual(8) or local(8) has failed to find its recipient in a mirror.
//
// A mirror is a local file that is rewritten shortly after its raft table has changed. So smtpd(8), which reads the raft table, may accept
// mail for new@example.com before the mirror has that mailbox. The delivery agent therefore asks the agent before it bounces a message.
// The raft table itself may lack the mailbox too if it is stale, for example because this node has lost contact with the leader.

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/stale"
	"postraft/ops/internal/postfix/mta"
)

// lagQueryTimeout limits how long virtual(8) waits if the agent has yet to read its configuration. Its mail is deferred after that.
const lagQueryTimeout = 5 * time.Second

// LacksMailbox implements proxy.MailboxChecker. It returns true only if it is certain that a table has no mailbox for an address, because
// the message then bounces. It returns false in any doubt, as when the table may be out of date.
func (s *Set) LacksMailbox(configDir, tableName, address string) bool {
	if !strings.Contains(address, "@") {
		return !s.mayLackExtendedAlias(configDir, tableName, address)
	}

	// Staleness is checked before the table is read. In the other order, the node could catch up in between, and an outdated
	// version of the table would pass for current.
	if _, isStale := s.staleness.Of(tableName); isStale {
		return false
	}

	// The address may also be a new alias in another table that is stale. smtpd(8) would then defer it at its last lookup,
	// which is the one for the catch-all @domain. So the same question is asked for that key.
	catchAll := "@" + mailaddr.Domain(address)
	lastMiss := stale.Miss{Table: dict.RaftType + ":" + tableName, RaftTable: tableName, Key: []byte(catchAll)}
	if s.staleness.CheckMiss(configDir, lastMiss) != nil {
		return false
	}

	state, err := s.node.State()
	if err != nil {
		return false
	}
	table, exists := state.Table(tableName)
	if !exists {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), lagQueryTimeout)
	defer cancel()
	instance, err := s.config.Postfix.LastGoodIn(ctx, configDir)
	if err != nil {
		return false // The status reports an unreadable configuration.
	}
	defer instance.Close()
	return !MayHaveMailbox(instance.Config, table, address) && !mayBeOnServer(ctx, instance, tableName, address)
}

// mayBeOnServer reports whether the SQL or LDAP table that a raft table has replaced may have a mailbox for an address. smtpd(8) accepts
// such a recipient before the next sync.
func mayBeOnServer(ctx context.Context, instance *mta.Instance, tableName, address string) bool {
	for _, key := range MailboxKeys(instance.Config, address) {
		answer, err := instance.AskOriginal(ctx, tableName, key)
		if answer.Found || err != nil && !errors.Is(err, mta.ErrNotAsked) {
			return true
		}
	}
	return false
}

// mayLackExtendedAlias reports whether local(8) may have read a mirror that lacks an alias such as dev-team, given the user "dev".
func (s *Set) mayLackExtendedAlias(configDir, tableName, user string) bool {
	table, exists := s.node.FSM().State().Table(tableName)
	if !exists || !s.hasLaggingMirror(tableName, table.Version) {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), lagQueryTimeout)
	defer cancel()
	instance, err := s.config.Postfix.LastGoodIn(ctx, configDir)
	if err != nil {
		return true
	}
	defer instance.Close()
	return HasExtendedAlias(instance.Config, table, user)
}

// hasLaggingMirror reports whether Postfix may be reading a mirror that is older than a version of its table.
func (s *Set) hasLaggingMirror(table string, version uint64) bool {
	return slices.ContainsFunc(s.settings.Load().Mirrors, func(definition Definition) bool {
		m := s.find(definition)
		return definition.Table == table && (m == nil || m.MayLag(version))
	})
}
