package mirror

// virtual(8) has failed to find an address in a mirror. This file repeats its search in the raft table, which tells a mirror that
// lags from a mailbox that does not exist. Package lagfilter has the other half, in the configuration of Postfix.

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// MayHaveMailbox reports whether a virtual(8) service of an instance could find an address in a table. It also returns true if a
// lookup fails, or if the instance has no such service.
func MayHaveMailbox(instance *conf.Config, table *fsm.Table, address string) bool {
	var keys []string
	for _, service := range instance.Services() {
		if service.Command() == "virtual" {
			keys = append(keys, route.AddressKeys(service, address)...)
		}
	}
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
