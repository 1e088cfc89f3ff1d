package check

// A domain has lost its last recipient only if no table has an address in it. Each function here takes sorted domains, and returns those
// that are certainly absent from a table. For example, if the table has ann@example.com, only example.org is left of example.com and
// example.org.
//
// Invariant: a table that cannot be listed may have addresses in any domain, so no domain is absent from it, and no false warning is given.

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/stamp"
	"postraft/ops/tables/textsearch"
)

// domainsAbsentFromParameter returns the domains that have no address, after the change, in any table of a main.cf parameter such as
// virtual_mailbox_maps. The parameter "" has no tables.
func (c *checker) domainsAbsentFromParameter(parameter string, domains []string) []string {
	if parameter == "" {
		return domains
	}
	for _, table := range dict.Words(c.Config.Value(parameter)) {
		if len(domains) == 0 {
			return nil
		}
		name := c.RaftTable(table)
		if name == "" {
			domains = c.domainsAbsentFromLocalTable(table, domains)
			continue
		}
		if parameter == "local_recipient_maps" && hasBareKey(c.After(name)) {
			return nil // A key such as "ann" is a recipient in every domain of mydestination.
		}
		domains = domainsAbsentFromRaftTable(c.After(name), domains)
	}
	return domains
}

// domainsAbsentFromRaftTable returns the domains that have neither an address nor a catch-all among the keys of a table. A nil table has
// no keys, and neither has a pattern table.
func domainsAbsentFromRaftTable(table *fsm.Table, domains []string) []string {
	if table == nil || len(domains) == 0 || dict.IsPattern(table.Type) {
		return domains
	}
	entries := table.After(nil) // from the first key on
	if len(domains) == 1 {
		// This is an ordinary deletion, which must not read every key of a large table.
		entries = table.Search(nil, textsearch.New([]byte("@"+domains[0])).MayBeIn)
	}
	absent := domainSet(domains)
	for key := range entries {
		delete(absent, string(mailaddr.Domain(key)))
		if len(absent) == 0 {
			return nil
		}
	}
	return slices.Sorted(maps.Keys(absent))
}

// domainsAbsentFromLocalTable returns the domains that have no address in a table outside postraft, such as hash:/etc/postfix/vmailbox.
func (c *checker) domainsAbsentFromLocalTable(table string, domains []string) []string {
	// The caller has seen Postfix reject an address in each domain, so no pattern accepts a whole domain. A stamp file has no addresses.
	tableType, _, _ := strings.Cut(dict.TrimProxy(table), ":")
	if dict.IsPattern(tableType) || stamp.Is(table) {
		return domains
	}
	canList := c.Addresses != nil && (model.HasSourceText(table) || model.IsDatabase(table))
	if !canList {
		return nil
	}
	addresses, err := c.Addresses(table, domains)
	if err != nil {
		return nil
	}
	absent := domainSet(domains)
	for _, address := range addresses {
		delete(absent, mailaddr.Domain(address))
	}
	return slices.Sorted(maps.Keys(absent))
}

func domainSet(domains []string) map[string]bool {
	set := make(map[string]bool, len(domains))
	for _, domain := range domains {
		set[domain] = true
	}
	return set
}

// hasBareKey reports whether a table has a key without a domain. The table may be nil.
func hasBareKey(table *fsm.Table) bool {
	if table == nil || dict.IsPattern(table.Type) {
		return false
	}
	for key := range table.After(nil) {
		if !bytes.Contains(key, []byte("@")) {
			return true
		}
	}
	return false
}
