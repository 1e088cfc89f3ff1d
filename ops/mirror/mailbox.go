package mirror

// This file decides whether a message bounces or is deferred after virtual(8) or local(8) has failed to find its recipient in a mirror.
//
// A mirror is a file that is rewritten shortly after its raft table has changed. So smtpd(8), which reads the raft table, may accept mail
// for new@example.com before the mirror has that mailbox. Postfix is therefore set up to ask postraft before it bounces a message for an
// unknown user. Mail for an address of virtual(8) is deferred after any error, and if one of these holds:
//
//   - the raft table is stale, which means that this node may have missed changes
//   - smtpd(8) would defer the address because of another table
//   - the raft table has the mailbox
//   - the SQL or LDAP server from which that table is synchronized has the mailbox
//
// local(8) has a simpler rule; see mayHaveUser. For each function whose name begins with "may", true defers the message.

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
	ctx, cancel := context.WithTimeout(context.Background(), lagQueryTimeout)
	defer cancel()
	if strings.Contains(recipient, "@") {
		return !s.mayHaveAddress(ctx, configDir, tableName, recipient)
	}
	return !s.mayHaveUser(ctx, configDir, tableName, recipient)
}

// mayHaveAddress reports whether an address may have a mailbox that the mirror of a table lacks.
func (s *Set) mayHaveAddress(ctx context.Context, configDir, tableName, address string) bool {
	// A stale table may have missed changes. This is checked before the table is read. In the other order, the node could catch up in
	// between, and an outdated version of the table would pass for current.
	if _, isStale := s.staleness.Of(tableName); isStale {
		return true
	}

	instance, err := s.config.Postfix.LastGoodIn(ctx, configDir)
	if err != nil {
		return true // The status reports an unreadable configuration.
	}
	defer instance.Close()
	keys := mailboxKeys(instance.Config, address)
	if s.mayBeAddedElsewhere(configDir, tableName, keys) {
		return true
	}

	state, err := s.node.State()
	if err != nil {
		return true
	}
	table, exists := state.Table(tableName)
	if !exists || mayHaveMailbox(instance.Config, table, address) {
		return true
	}
	return mayBeOnServer(ctx, instance, tableName, keys)
}

// mayBeAddedElsewhere reports whether smtpd(8) would defer an address that a table lacks. It does so if the address may be a new alias in
// another table that is stale.
func (s *Set) mayBeAddedElsewhere(configDir, tableName string, keys []string) bool {
	for _, key := range keys {
		miss := stale.Miss{Table: dict.RaftType + ":" + tableName, RaftTable: tableName, Key: []byte(key)}
		if reasonToDefer := s.staleness.CheckMiss(configDir, miss); reasonToDefer != nil {
			return true
		}
	}
	return false
}

// mayBeOnServer reports whether the SQL or LDAP server from which a table is synchronized may have one of the keys. smtpd(8) asks that
// server too, and so accepts a new recipient before the table has it.
func mayBeOnServer(ctx context.Context, instance *mta.Instance, tableName string, keys []string) bool {
	for _, key := range keys {
		answer, err := instance.AskOriginal(ctx, tableName, key)
		if errors.Is(err, mta.ErrNotAsked) {
			continue // No server is responsible for this key.
		}
		if err != nil || answer.Found {
			return true
		}
	}
	return false
}

// mayHaveUser reports whether a table may have an alias that local(8) has reported as an unknown user. Postfix has already looked that
// exact name up in the raft table. But with the recipient delimiter "-", local(8) reports a missing alias dev-team as the user "dev".
//
// Unlike mayHaveAddress, it does not defer merely because the table is stale, which can last for hours. An alias such as
// "staff: ann, bob" delivers to nobody for as long as the mail for one of its members is deferred. The exception is an edit of the
// aliases that has not been merged yet, because plain Postfix would deliver to its new alias.
func (s *Set) mayHaveUser(ctx context.Context, configDir, tableName, user string) bool {
	if state, isStale := s.staleness.Of(tableName); isStale && state.IsEdited {
		return true
	}
	table, exists := s.node.FSM().State().Table(tableName)
	if !exists || !s.hasLaggingMirror(tableName, table.Version) {
		return false
	}
	instance, err := s.config.Postfix.LastGoodIn(ctx, configDir)
	if err != nil {
		return true
	}
	defer instance.Close()
	return hasExtendedAlias(instance.Config, table, user)
}

// hasLaggingMirror reports whether Postfix may be reading a mirror that is older than a version of its table.
func (s *Set) hasLaggingMirror(table string, version uint64) bool {
	return slices.ContainsFunc(s.settings.Load().Mirrors, func(definition Definition) bool {
		m := s.find(definition)
		return definition.Table == table && (m == nil || m.MayLag(version))
	})
}

// mailboxKeys returns the keys with which virtual(8) searches for an address, such as ann+x@example.com, ann@example.com and @example.com.
func mailboxKeys(config *conf.Config, address string) []string {
	var keys []string
	for _, service := range config.Services() {
		if service.Command() == "virtual" {
			keys = append(keys, route.AddressKeys(service, address)...)
		}
	}
	return keys
}

// mayHaveMailbox reports whether a virtual(8) service in master.cf could find an address in a table.
func mayHaveMailbox(config *conf.Config, table *fsm.Table, address string) bool {
	keys := mailboxKeys(config, address)
	if len(keys) == 0 {
		return true // master.cf has no such service, so it is unknown how the address is looked up.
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
func hasExtendedAlias(config *conf.Config, table *fsm.Table, user string) bool {
	for _, service := range config.Services() {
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
