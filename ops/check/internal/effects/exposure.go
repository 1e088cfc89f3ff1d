package effects

// The catch-all "@example.com office@example.com" takes the mail of the mailbox ann@example.com, whichever was added first. This file
// handles the case that the catch-all was there first. Such an existing domain-wide entry or rule is called a standing cause.
//
// A change exposes an address if it brings the address within the reach of a standing cause. NoteExposure collects those addresses from
// the changed entries, and ReviewExposure traces them with the standing causes and without.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

// exposure has what a change brings within the reach of standing causes.
type exposure struct {
	addresses []sample           // new addresses, and those that have lost the entry which took precedence over a cause
	domains   []string           // newly hosted domains
	causes    map[string][]cause // the results of standingCausesFor, by domain
}

// NoteExposure records the address or the domain that a changed entry exposes, if any. The value of a deleted entry is empty.
func (c *Checker) NoteExposure(e model.Entry, uses model.Uses) {
	if len(c.exposed.addresses)+len(c.exposed.domains) >= maxSamples || len(c.exposed.causes) >= maxExposedDomains {
		return
	}
	if e.IsNewDomain(uses) && len(c.standingCausesFor(e.Key)) > 0 {
		c.exposed.domains = append(c.exposed.domains, e.Key)
	}
	localPart, domain := mailaddr.Split(e.Key)
	if localPart == "" || domain == "" {
		return
	}

	isDeleted := e.Value == ""
	address := e
	address.Value = "" // The members of a list are not needed, and may be long.
	switch {
	case e.Origin == model.Added && uses.HasRole(catalog.Recipients):
		// This is a new mailbox.
		if len(c.standingCausesFor(domain)) > 0 {
			c.exposed.addresses = append(c.exposed.addresses, sample{Entry: address})
		}
	case isDeleted && uses.ActsOnRecipients():
		// The entry, such as an alias of the address to itself, may have taken precedence over a cause.
		if len(c.standingCausesFor(domain)) > 0 {
			c.exposeMailboxOf(e.Key)
		}
	case !isDeleted && uses.HasRole(catalog.Aliases):
		if slices.ContainsFunc(c.standingCausesFor(domain), c.canHarmAlias) {
			c.exposed.addresses = append(c.exposed.addresses, sample{Entry: address})
		}
	}
}

// canHarmAlias reports whether a cause can harm an address that has an alias of its own. A catch-all or a default route cannot.
func (c *Checker) canHarmAlias(standing cause) bool {
	return !c.Uses[standing.Table].HasRole(catalog.Aliases, catalog.Transport) || c.RefusesMail(standing.Value)
}

// ReviewExposure reports what the standing causes do to the addresses and domains that the change exposes.
func (c *Checker) ReviewExposure() {
	byDomain := map[string][]sample{}
	for _, address := range c.exposed.addresses {
		domain := mailaddr.Domain(address.Key)
		byDomain[domain] = append(byDomain[domain], address)
	}
	for _, domain := range slices.Sorted(maps.Keys(byDomain)) {
		c.compareExposed(domain, byDomain[domain])
	}

	var causes []cause
	for _, domain := range c.exposed.domains {
		for _, cause := range c.standingCausesFor(domain) {
			cause.domain = domain // What it does to other domains is not new.
			causes = append(causes, cause)
		}
	}
	c.compareStanding(causes, c.tablesWithout(causes))
}

// compareExposed reports what the standing causes of a domain do to exactly the given addresses. NoteExposure has recorded
// only addresses whose domain has such causes.
func (c *Checker) compareExposed(domain string, addresses []sample) {
	causes := c.standingCausesFor(domain)
	group := &sampleGroup{domain: domain, causes: causes, withoutAlias: addresses, quota: len(addresses), total: len(addresses)}
	c.compare([]*sampleGroup{group}, comparison{baseline: c.tablesWithout(causes), isIntended: c.mayBeDesign})
}

// standingCausesFor returns the causes in raft tables that affect a domain. It needs only a few lookups.
//
// It also records the keys of those lookups in Found.ExposingKeys, so that the caller can search the relay's local tables for them.
func (c *Checker) standingCausesFor(domain string) []cause {
	causes, isKnown := c.exposed.causes[domain]
	if isKnown {
		return causes
	}
	keys := keysForDomain(domain)
	for _, key := range keys {
		c.Found.ExposingKeys[key] = true
	}
	for _, name := range c.TableNames() {
		if !c.Uses[name].ActsOnRecipients() || c.After(name) == nil {
			continue
		}
		if dict.IsPattern(c.After(name).Type) {
			causes = append(causes, c.domainWideRules(name, domain)...)
		} else {
			causes = append(causes, c.domainWideEntries(name, keys)...)
		}
	}
	c.exposed.causes[domain] = causes
	return causes
}

// exposeMailboxOf records an address as exposed, provided that a table of recipients lists it.
func (c *Checker) exposeMailboxOf(address string) {
	for _, table := range c.FixedTables(catalog.Recipients) {
		if c.HasKey(table, address) {
			c.exposed.addresses = append(c.exposed.addresses, sample{Entry: model.Entry{Table: table, Key: address}})
			return
		}
	}
}

// domainWideRules returns the rule of a pattern table that matches an arbitrary address of a domain, if that rule is a cause.
func (c *Checker) domainWideRules(table, domain string) []cause {
	line := model.MatchingLine(c.After(table), model.SampleAddress(domain))
	if line <= 0 {
		return nil
	}
	return slices.DeleteFunc(c.standingRules(table), func(rule cause) bool { return rule.Line != line })
}

// domainWideEntries returns the entries of a hash table that are causes, among the keysForDomain.
func (c *Checker) domainWideEntries(name string, keys []string) []cause {
	table := c.After(name)
	var causes []cause
	for _, key := range keys {
		value, exists := table.Get([]byte(key))
		e := model.Entry{Table: name, Key: key, Value: string(value)}
		if exists && c.concernsDomain(e, c.Uses[name]) {
			causes = append(causes, c.newCause(e))
		}
	}
	return causes
}

// keysForDomain returns the keys that can stand for all addresses of a domain, the most specific first.
func keysForDomain(domain string) []string {
	keys := []string{"@" + domain, domain}
	_, parent, _ := strings.Cut(domain, ".")
	for parent != "" {
		keys = append(keys, parent, "."+parent)
		_, parent, _ = strings.Cut(parent, ".")
	}
	return append(keys, "*")
}
