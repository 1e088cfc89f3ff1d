package mirror

// virtual(8) or local(8) has failed to find a recipient in a mirror. This file repeats the search in the raft table, which tells a mirror
// that lags from a recipient that does not exist. Package lagfilter has the other half, in the configuration of Postfix.

import (
	"bytes"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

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
