package exporter

// A revert keeps a temporary entry only if Postfix needs it to accept mail. Most temporary entries are bans, which cannot make an address
// valid. This file selects the others, called candidates, by the way in which Postfix uses their table:
//
//	table in                 entry                                kind
//	virtual_alias_maps       bob@example.com   eve@example.com    addressEntry
//	relay_domains            example.org       x                  domainEntry
//	check_recipient_access   bob@example.com   OK                 accessEntry
//	check_client_access      192.0.2.7         REJECT             no candidate

import (
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/postfix/catalog"
)

// An entryKind says how a temporary entry can make Postfix accept mail.
type entryKind int

const (
	noCandidate  entryKind = iota
	addressEntry           // the key is a valid recipient
	domainEntry            // the key is a domain for which Postfix accepts mail
	accessEntry            // the value permits a recipient
)

// A temporaryEntry is a temporary value that may be what makes Postfix accept an address.
type temporaryEntry struct {
	key  string
	item dict.Item
	kind entryKind
}

// tableRoles says what Postfix looks up in a table. One table can have several roles: virtual(5) lists both addresses and domains.
type tableRoles struct {
	listsAddresses    bool
	listsDomains      bool
	isRecipientAccess bool
}

// findCandidates returns the temporary entries that can make an address valid, given all uses of their table.
func findCandidates(table *fsm.Table, uses []catalog.Use) []temporaryEntry {
	if dict.IsPattern(table.Type) {
		return nil
	}
	roles := rolesOf(uses)
	now := time.Now()
	var candidates []temporaryEntry
	for key, item := range table.TemporaryItems() {
		if !item.Expires.After(now) {
			continue // Only a cluster with a leader removes an entry that has expired.
		}
		kind := classifyEntry(table, roles, string(key), string(item.Temporary.Value))
		if kind != noCandidate {
			candidates = append(candidates, temporaryEntry{key: string(key), item: item, kind: kind})
		}
	}
	return candidates
}

func rolesOf(uses []catalog.Use) tableRoles {
	var roles tableRoles
	for _, use := range uses {
		parameter := catalog.Of(use)
		rejectsUnlisted := parameter.Miss == catalog.RejectsRecipient || parameter.Miss == catalog.MayReject
		if rejectsUnlisted || parameter.Role == catalog.LocalAliases {
			roles.listsAddresses = true
		}
		if parameter.Role == catalog.Domains {
			roles.listsDomains = true
		}
		if parameter.Keys == catalog.RecipientKeys {
			roles.isRecipientAccess = true
		}
	}
	return roles
}

func classifyEntry(table *fsm.Table, roles tableRoles, key, value string) entryKind {
	switch {
	case isDomainKey(table, roles, key):
		return domainEntry
	case roles.listsAddresses:
		return addressEntry
	case roles.isRecipientAccess && strings.EqualFold(value, "OK"):
		return accessEntry
	default:
		return noCandidate
	}
}

// isDomainKey reports whether a key is a domain. If the table also lists addresses, a key without "@" can be either a domain (example.org)
// or a user (john.doe). It then counts as a domain only if some other key ends with it, as ann@example.org does.
func isDomainKey(table *fsm.Table, roles tableRoles, key string) bool {
	if !roles.listsDomains || strings.Contains(key, "@") {
		return false
	}
	if !roles.listsAddresses {
		return true
	}
	for other := range table.All() {
		if strings.HasSuffix(string(other), "@"+key) {
			return true
		}
	}
	return false
}
