package services

// This file finds the hosted domains whose senders a change to a sender access table may affect. A domain is hosted if an address class,
// such as relay_domains, lists it. BlockedSenderDomains then simulates mail from each domain found.
//
// A changed entry can affect the hosted domain example.com in two ways:
//
//   - The key is the domain itself: "example.com REJECT". Looking the key up in the address classes is enough to find the domain.
//   - The key is a parent domain or a pattern: "com REJECT" or "/example/ REJECT". Postfix cannot list the domains that it hosts, so the
//     search collects domain names from main.cf and the raft tables, and keeps each name whose lookup result has changed.
//
// Both searches are limited, so that blocking a spammer stays quick on a large site. A domain beyond the limits only misses a warning.

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
)

const (
	// maxChangedKeys is how many changed keys are looked up in the address classes.
	maxChangedKeys = 100

	// maxMatchedDomains is how many domains the search for parent domains and patterns keeps.
	maxMatchedDomains = 100

	// maxScannedKeys is how many keys of each raft table are read to collect domain names.
	maxScannedKeys = 10_000
)

// AffectedSenderDomains returns the hosted domains whose senders the changes to a sender access table may affect. The result may contain
// duplicates. The table must exist after the change.
func (c *Checker) AffectedSenderDomains(table string, changes iter.Seq[fsm.Change]) []string {
	var changedKeys []string // Stays empty for a pattern table, whose keys are line numbers.
	if !dict.IsPattern(c.After(table).Type) {
		changedKeys = changedDomainKeys(changes)
		if len(changedKeys) == 0 {
			return nil // Only single addresses have changed.
		}
	}
	matchedDomains := c.domainsWithChangedResult(table)

	// Batch groups slow lookups, and reruns the function until all of them are answered. The last run counts.
	var hosted []string
	c.Batch(func() {
		hosted = slices.Concat(keepIf(changedKeys, c.isHostedByName), keepIf(matchedDomains, c.Hosts))
	})
	return keepIf(hosted, isMailDomain)
}

// keepIf returns the names that satisfy a condition. It does not modify its argument.
func keepIf(names []string, condition func(string) bool) []string {
	var kept []string
	for _, name := range names {
		if condition(name) {
			kept = append(kept, name)
		}
	}
	return kept
}

// isMailDomain reports whether users could have addresses in a domain. Many sites host "localhost", but block it as a sender on purpose.
func isMailDomain(name string) bool {
	return mailaddr.IsDomain(name) && !model.IsLocalhost(name)
}

// changedDomainKeys returns up to maxChangedKeys changed keys that are not addresses, such as "example.com" and "com".
func changedDomainKeys(changes iter.Seq[fsm.Change]) []string {
	var keys []string
	for change := range changes {
		key := string(change.Key)
		if !strings.Contains(key, "@") {
			keys = append(keys, key)
		}
		if len(keys) == maxChangedKeys {
			break
		}
	}
	return keys
}

// domainsWithChangedResult returns up to maxMatchedDomains known domains whose lookup result in a sender access table has changed.
func (c *Checker) domainsWithChangedResult(table string) []string {
	var domains []string
	for _, domain := range c.knownDomains() {
		if len(domains) == maxMatchedDomains || c.Ctx.Err() != nil {
			break
		}
		if c.hasChangedResult(table, domain) {
			domains = append(domains, domain)
		}
	}
	return domains
}

// knownDomains returns the sorted domain names in main.cf and in the raft tables of domains, recipients and aliases. Not all of them are
// hosted. A user with restricted rights may not read main.cf, and gets only the names in the tables.
func (c *Checker) knownDomains() []string {
	var domains []string
	if !c.Site.IsRestricted() {
		domains = c.domainsInMainCF()
	}
	tables := slices.Concat(c.FixedTables(catalog.Domains), c.AddressTables()) // Both omit pattern tables.
	slices.Sort(tables)
	for _, table := range slices.Compact(tables) {
		domains = append(domains, c.domainsInKeys(table)...)
	}
	slices.Sort(domains)
	return slices.Compact(domains)
}

// domainsInMainCF returns the domains that the address classes spell out, and mydomain. A site that keeps its domains in a database spells
// out none, but is likely to host mydomain.
func (c *Checker) domainsInMainCF() []string {
	var domains []string
	for _, parameter := range append(catalog.AddressClasses(), "mydomain") {
		domains = append(domains, c.LiteralDomains(parameter)...)
	}
	return domains
}

// domainsInKeys returns the domains in the first maxScannedKeys keys of a table: example.com for the key ann@example.com. It skips the
// keys that the user may not see.
func (c *Checker) domainsInKeys(table string) []string {
	changedTable := c.After(table)
	allEntries := changedTable.After(nil) // A nil key starts at the first entry.

	domains := map[string]bool{}
	scanned := 0
	for key := range allEntries {
		if scanned == maxScannedKeys {
			break
		}
		scanned++
		domain := mailaddr.KeyDomain(key)
		if !domains[string(domain)] && c.Site.CanSee(table, string(key)) {
			domains[string(domain)] = true
		}
	}
	return slices.Collect(maps.Keys(domains))
}

// hasChangedResult reports whether any lookup for a sender in a domain has a different result after the change.
func (c *Checker) hasChangedResult(table, domain string) bool {
	for _, query := range senderQueries(domain) {
		// A lookup fails only if the table does not exist yet. The empty result then means "not found".
		before, _ := model.LookupRaft(c.Before(table), query)
		after, _ := model.LookupRaft(c.After(table), query)
		if before.Value != after.Value {
			return true
		}
	}
	return false
}

// senderQueries returns the access(5) lookups that can match a whole domain. For example.com, the keys are an invented address in the
// domain, "example.com", ".example.com", "com" and ".com". As in Postfix, pattern tables skip the partial keys.
func senderQueries(domain string) []route.Query {
	queries := []route.Query{{Key: model.SampleAddress(domain)}}
	for domain != "" {
		queries = append(queries, route.Query{Key: domain, Partial: true}, route.Query{Key: "." + domain, Partial: true})
		_, domain, _ = strings.Cut(domain, ".")
	}
	return queries
}

// isHostedByName reports whether an address class lists exactly this domain. It is stricter than Hosts, which also accepts any subdomain
// of a relay domain, and any name at all if a class is static:all. A spammer's domain must not count as hosted for either reason.
func (c *Checker) isHostedByName(domain string) bool {
	return slices.ContainsFunc(catalog.AddressClasses(), func(class string) bool {
		// A class that also lists the invented outsideDomain matches every name.
		return c.TracerAfter.Lists(class, domain) && !c.TracerAfter.Lists(class, outsideDomain)
	})
}
