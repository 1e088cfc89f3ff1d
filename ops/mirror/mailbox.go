package mirror

// This file decides whether a message bounces or is deferred after virtual(8) or local(8) has failed to find its recipient in a mirror.
//
// A mirror is rewritten shortly after its raft table has changed. So smtpd(8), which reads the raft table, may accept mail for
// new@example.com before the mirror has that mailbox. Package lagfilter therefore makes Postfix ask postraft before it bounces a message
// for an unknown user. The message bounces only if all of these hold, and is deferred in any doubt:
//
//  1. The raft table is not stale: this node has missed none of its changes.
//  2. smtpd(8) would not defer the address for another reason.
//  3. The raft table lacks the mailbox too.
//  4. So does the SQL or LDAP server from which that table is synchronized, if there is one.
//
// local(8) has a simpler rule; see mayBounceUser.

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// lagQueryTimeout limits the wait for main.cf to be read, and for an SQL or LDAP server. The message is deferred after that.
const lagQueryTimeout = 5 * time.Second

// LacksMailbox implements proxy.MailboxChecker. The message bounces if it returns true, and is deferred otherwise. virtual(8) asks with
// an address, and local(8) with the name of a user.
func (s *Set) LacksMailbox(configDir, tableName, recipient string) bool {
	if strings.Contains(recipient, "@") {
		return s.mayBounceAddress(configDir, tableName, recipient)
	}
	return s.mayBounceUser(configDir, tableName, recipient)
}

// mayBounceAddress reports whether it is certain that a table has no mailbox for an address. It returns false in any doubt.
func (s *Set) mayBounceAddress(configDir, tableName, address string) bool {
	// Staleness is checked before the table is read. In the other order, the node could catch up in between, and an outdated
	// version of the table would pass for current.
	if _, isStale := s.staleness.Of(tableName); isStale {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), lagQueryTimeout)
	defer cancel()
	instance, err := s.config.Postfix.LastGoodIn(ctx, configDir)
	if err != nil {
		return false // The status reports an unreadable configuration.
	}
	defer instance.Close()

	// smtpd(8) also defers an address that may be a new alias in another stale table, or that somebody has added to a migrated file.
	// CheckMiss returns an error for each lookup that it would defer.
	var search stale.Search
	for _, key := range mailboxKeys(instance.Config, address) {
		miss := stale.Miss{Table: dict.RaftType + ":" + tableName, RaftTable: tableName, Key: []byte(key), Search: &search}
		if s.staleness.CheckMiss(configDir, miss) != nil {
			return false
		}
	}

	state, err := s.node.State()
	if err != nil {
		return false
	}
	table, exists := state.Table(tableName)
	if !exists {
		return false
	}
	if mayHaveMailbox(instance.Config, table, address) {
		return false
	}
	return !mayBeOnServer(ctx, instance, tableName, address)
}

// mayBeOnServer reports whether the SQL or LDAP table that a raft table has replaced may have a mailbox for an address. smtpd(8) accepts
// such a recipient before the next sync.
func mayBeOnServer(ctx context.Context, instance *mta.Instance, tableName, address string) bool {
	for _, key := range mailboxKeys(instance.Config, address) {
		answer, err := instance.AskOriginal(ctx, tableName, key)
		if answer.Found || err != nil && !errors.Is(err, mta.ErrNotAsked) {
			return true
		}
	}
	return false
}

// mayBounceUser reports whether local(8) may bounce the mail for an unknown user. Postfix has already looked that exact name up in the raft
// table. But with the recipient delimiter "-", local(8) also reports a missing alias dev-team as the unknown user "dev".
//
// While the mail for one member of an alias is deferred, local(8) forwards to none of the others. So only a mirror that lags is a reason
// to defer here, and a stale table is not.
func (s *Set) mayBounceUser(configDir, tableName, user string) bool {
	table, exists := s.node.FSM().State().Table(tableName)
	if !exists || !s.hasLaggingMirror(tableName, table.Version) {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), lagQueryTimeout)
	defer cancel()
	instance, err := s.config.Postfix.LastGoodIn(ctx, configDir)
	if err != nil {
		return false
	}
	defer instance.Close()
	return !hasExtendedAlias(instance.Config, table, user)
}

// hasLaggingMirror reports whether Postfix may be reading a mirror that is older than a version of its table.
func (s *Set) hasLaggingMirror(table string, version uint64) bool {
	return slices.ContainsFunc(s.settings.Load().Mirrors, func(definition Definition) bool {
		m := s.find(definition)
		return definition.Table == table && (m == nil || m.MayLag(version))
	})
}

// mailboxKeys returns the keys with which the virtual(8) services of an instance search for an address.
func mailboxKeys(instance *conf.Config, address string) []string {
	var keys []string
	for _, service := range instance.Services() {
		if service.Command() == "virtual" {
			keys = append(keys, route.AddressKeys(service, address)...)
		}
	}
	return keys
}

// mayHaveMailbox reports whether a virtual(8) service of an instance could find an address in a table. It also returns true if a
// lookup fails, or if the instance has no such service.
func mayHaveMailbox(instance *conf.Config, table *fsm.Table, address string) bool {
	keys := mailboxKeys(instance, address)
	if len(keys) == 0 {
		return true
	}
	if dict.IsPattern(table.Type) {
		keys = []string{address} // Postfix looks up no parts of an address in a pattern table.
	}

	for _, key := range keys {
		folded := dict.AppendFoldAs(nil, []byte(key), table.Settings.NoUTF8)
		// virtual(8) skips the rules that substitute a part of the key.
		match, err := table.Match(folded, dict.NoRegSub)
		if err != nil || match.Found {
			return true
		}
	}
	return false
}

// hasExtendedAlias reports whether a table has a key that consists of a user, a recipient delimiter of local(8), and anything else.
func hasExtendedAlias(instance *conf.Config, table *fsm.Table, user string) bool {
	for _, service := range instance.Services() {
		if service.Command() != "local" {
			continue
		}
		for _, delimiter := range service.Value("recipient_delimiter") {
			prefix := dict.AppendFoldAs(nil, []byte(user+string(delimiter)), table.Settings.NoUTF8)
			_, isKey := table.Get(prefix)
			next, _, hasNext := table.Next(prefix)
			if isKey || hasNext && bytes.HasPrefix(next, prefix) {
				return true
			}
		}
	}
	return false
}

// deliveryTime is how long a delivery agent may keep reading a mirror that has been replaced. It reopens its tables between two messages.
const deliveryTime = 5 * time.Second

// MayLag reports whether a delivery agent may just have read files that lack a version of the table. It is safe for concurrent use.
func (m *Mirror) MayLag(version uint64) bool {
	if m.State().Version < version {
		return true
	}
	writtenAt := m.writtenAt.Load()
	return writtenAt != nil && time.Since(*writtenAt) < deliveryTime
}
