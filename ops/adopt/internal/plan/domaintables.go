package plan

// This file finds out whether Postfix will learn its domains from postraft once a migration is complete. That is so if postraft answers for
// a table in a parameter such as relay_domains, in one of these ways:
//
//	relay_domains = proxy:raft:domains               a raft table, from this migration or from an earlier one
//	relay_domains = proxy:mysql:/etc/domains.cf      with a fallback copy, which answers while the server is down
//	relay_domains = proxy:hash:/etc/postfix/relay    with an alias, by which a raft table answers under the old name

import (
	"slices"

	"postraft/dict/stale"
	"postraft/ops/postfix/catalog"
)

// servesDomains reports whether postraft will answer for some table of domains.
func (b *builder) servesDomains() bool {
	usesReplacedInThisRun := b.replaced
	if slices.ContainsFunc(usesReplacedInThisRun, isDomainLookup) {
		return true
	}
	for _, t := range b.plan.Tables {
		hasFallbackCopy := b.wanted.Record.Fallbacks[t.Name.String()] != ""
		isServed := wasMigratedEarlier(t) || hasFallbackCopy || b.plan.hasTableAlias(t)
		if isServed && slices.ContainsFunc(t.Uses, isDomainLookup) {
			return true
		}
	}
	return false
}

// wasMigratedEarlier reports whether a table of the site has already become a raft table. A migration also appends an empty "last table" to
// some parameters, only to return temporary errors. That one lists no domain, and does not count.
func wasMigratedEarlier(t *Table) bool {
	return t.MigratedTo != "" && !stale.IsLastTable(t.MigratedTo)
}

// isDomainLookup reports whether Postfix looks up domains in one occurrence of a table. Parameters can refer to each other. With
// "virtual_alias_domains = $virtual_alias_maps", a table in virtual_alias_maps is read through both, and so counts too.
func isDomainLookup(use *Use) bool {
	for _, parameter := range use.ReadThrough {
		if catalog.Named(parameter.Name).Role == catalog.Domains {
			return true
		}
	}
	return false
}
