package services

// This file finds the hosted domains that a change of a table of senders concerns, for the test in ownsenders.go. The key "example.com"
// concerns that domain, and so do the key "com" and the rule /example/.
//
// Postfix can only be asked whether it hosts one given domain. That settles a key which is itself hosted. For the others, the domains are
// collected from main.cf and from the first keys of the raft tables, so that blocking a spammer stays quick on a large site.

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

const (
	// maxSenderDomains is how many changed keys of a table are looked up as domains, and how many concerned domains are returned.
	maxSenderDomains = 100

	// maxKeysForDomains is how many keys of each table are read for their domains.
	maxKeysForDomains = 10_000
)

// ConcernedSenderDomains returns the hosted domains for whose senders a changed table of senders gives another answer than before.
func (c *Checker) ConcernedSenderDomains(table string, changes iter.Seq[fsm.Change]) []string {
	keys := domainKeysOf(changes)
	if dict.IsPattern(c.After(table).Type) {
		keys = nil // The keys of such a table are line numbers.
	} else if len(keys) == 0 {
		return nil // The change is about single addresses.
	}

	var mentioned []string
	for _, domain := range c.mentionedDomains() {
		if len(mentioned) < maxSenderDomains && c.Ctx.Err() == nil && c.answersDiffer(table, domain) {
			mentioned = append(mentioned, domain)
		}
	}

	var hosted []string
	c.Batch(func() {
		hosted = nil // Batch may repeat this function.
		for _, key := range keys {
			if c.isListedItself(key) {
				hosted = append(hosted, key)
			}
		}
		for _, domain := range mentioned {
			if c.Hosts(domain) {
				hosted = append(hosted, domain)
			}
		}
	})
	// Many sites host "localhost" and its like, and block them as senders on purpose.
	return slices.DeleteFunc(hosted, func(domain string) bool { return !mailaddr.IsDomain(domain) || model.IsLocalhost(domain) })
}

// domainKeysOf returns the first changed keys that are not addresses.
func domainKeysOf(changes iter.Seq[fsm.Change]) []string {
	var keys []string
	for change := range changes {
		if key := string(change.Key); !strings.Contains(key, "@") {
			keys = append(keys, key)
		}
		if len(keys) == maxSenderDomains {
			break
		}
	}
	return keys
}

// mentionedDomains returns the sorted domains that may be hosted, as far as the caller may learn of them.
func (c *Checker) mentionedDomains() []string {
	domains := map[string]bool{}
	if !c.Site.IsRestricted() {
		// If a database has the hosted domains, mydomain is likely to be one of them.
		for _, parameter := range append(catalog.AddressClasses(), "mydomain") {
			for _, domain := range c.LiteralDomains(parameter) {
				domains[domain] = true
			}
		}
	}
	tables := slices.Concat(c.FixedTables(catalog.Domains), c.AddressTables())
	slices.Sort(tables)
	for _, table := range slices.Compact(tables) {
		c.addDomainsOfKeys(domains, table)
	}
	return slices.Sorted(maps.Keys(domains))
}

// addDomainsOfKeys adds the domains of the first keys of a table to a set.
func (c *Checker) addDomainsOfKeys(domains map[string]bool, table string) {
	read := 0
	for key := range c.After(table).After(nil) {
		if read == maxKeysForDomains {
			return
		}
		read++
		domain := mailaddr.KeyDomain(key)
		if !domains[string(domain)] && c.Site.CanSee(table, string(key)) {
			domains[string(domain)] = true
		}
	}
}

// answersDiffer reports whether the change alters the result of a lookup that access(5) makes for an invented sender in a domain.
func (c *Checker) answersDiffer(table, domain string) bool {
	queries := []route.Query{{Key: model.SampleAddress(domain)}}
	for name := domain; name != ""; _, name, _ = strings.Cut(name, ".") {
		queries = append(queries, route.Query{Key: name, Partial: true}, route.Query{Key: "." + name, Partial: true})
	}
	return slices.ContainsFunc(queries, func(query route.Query) bool {
		// The lookup fails only in a table that the change creates, which then counts as empty.
		before, _ := model.LookupRaft(c.Before(table), query)
		after, _ := model.LookupRaft(c.After(table), query)
		return before.Value != after.Value
	})
}

// isListedItself reports whether an address class lists exactly this domain. relay_domains also matches each subdomain, and a list such as
// static:all matches any name, but that does not give those domains any users.
func (c *Checker) isListedItself(domain string) bool {
	return slices.ContainsFunc(catalog.AddressClasses(), func(class string) bool {
		return c.TracerAfter.Lists(class, domain) && !c.TracerAfter.Lists(class, outsideDomain)
	})
}
