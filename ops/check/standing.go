package check

// A catch-all such as "@example.com office@example.com" takes the mail of the mailbox ann@example.com, whichever was added first.
// effect.go notices that when the catch-all is written. This file notices it when the catch-all is already there. Its terms are:
//
//   - A cause is an entry or a rule that affects addresses which it does not name. It is standing if the tables already have it.
//   - A change exposes an address if it puts it within the reach of a standing cause: it adds the mailbox or its domain, or deletes the
//     entry for ann@example.com that took precedence over the catch-all.
//
// Standing causes are judged by tracing addresses through the tables, and through a copy that lacks the causes. An audit does so for all
// addresses. A review collects the exposed ones (noteExposure), and traces only those (reviewExposure).

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/postfix/catalog"
)

// exposure has what a change puts within the reach of standing causes.
type exposure struct {
	causes    map[string][]cause // by domain; caches standingCausesFor
	addresses []sample           // new ones, and those that have lost the entry which took precedence
	domains   []string           // newly hosted ones
}

// auditStanding judges all standing causes in some tables.
func (c *checker) auditStanding(tables []string) {
	c.judgeStanding(c.causes, nil)
	for _, table := range tables {
		rules := c.standingRules(table)
		removed := rules
		if len(rules) > 0 && hasRole(c.uses[table], catalog.Aliases) {
			// A rule takes precedence over an entry for the domain. If that stayed in the baseline, each would hide the harm of the other.
			masked := slices.DeleteFunc(slices.Clone(c.causes), func(fixed cause) bool { return c.lostDomains[fixed.domain] })
			removed = slices.Concat(rules, masked)
		}
		c.checkEffects(comparison{causes: rules, baseline: c.tablesWithout(removed), isStanding: true})
	}
}

// standingRules returns the rules of a table that are causes: those that redirect or refuse recipients, and those that may refuse every
// client or sender.
func (c *checker) standingRules(name string) []cause {
	table := c.after(name)
	uses := c.uses[name]
	if table == nil || !dict.IsPattern(table.Type) {
		return nil
	}
	var causes []cause
	switch {
	case actsOnRecipients(uses):
		for e := range entriesOf(name, table) {
			if !hasRole(uses, catalog.Access) || isRefusal(e.value) {
				causes = append(causes, c.newCause(e))
			}
		}
	case hasRole(uses, catalog.Access):
		for e := range entriesOf(name, table) {
			if !isRefusal(e.value) {
				break // The table is an allowlist, which is meant to refuse all others.
			}
			if c.mayMatchEverybody(e) {
				causes = append(causes, cause{entry: e, senders: strangers()})
			}
		}
	}
	return causes
}

// actsOnRecipients reports whether a table can redirect or refuse the mail for a recipient.
func actsOnRecipients(uses []use) bool {
	return hasRole(uses, catalog.Aliases, catalog.Canonical, catalog.Relocated, catalog.Transport) || hasRestriction(uses, recipientAccess)
}

// judgeStanding reports what some causes do to the given addresses, or to all if that list is nil.
func (c *checker) judgeStanding(causes []cause, addresses []sample) {
	if len(causes) > 0 {
		c.checkEffects(comparison{causes: causes, baseline: c.tablesWithout(causes), isStanding: true, addresses: addresses})
	}
}

// tablesWithout returns the tables as they would be without some causes. A pattern table loses all its rules.
func (c *checker) tablesWithout(causes []cause) Tables {
	replaced := map[string]*fsm.Table{}
	editors := map[string]*fsm.ItemEditor{}
	for _, cause := range causes {
		if cause.isRule() {
			replaced[cause.table] = emptyTable()
			continue
		}
		if editors[cause.table] == nil {
			editors[cause.table] = c.after(cause.table).EditItems()
		}
		editors[cause.table].Set([]byte(cause.key), dict.Item{})
	}
	for name, editor := range editors {
		replaced[name] = editor.Table()
	}
	return c.after.with(replaced)
}

// noteExposure records an address or a domain that a changed entry exposes. The value of a deleted entry is empty.
func (c *checker) noteExposure(e entry, uses []use) {
	if len(c.exposed.addresses)+len(c.exposed.domains) >= maxSamples {
		return
	}
	if isNewDomain(e, uses) && len(c.standingCausesFor(e.key)) > 0 {
		c.exposed.domains = append(c.exposed.domains, e.key)
	}
	localPart, domain := splitAddress(e.key)
	if localPart == "" || domain == "" {
		return
	}
	switch {
	case e.origin == added && hasRole(uses, catalog.Recipients):
		if len(c.standingCausesFor(domain)) > 0 {
			c.exposed.addresses = append(c.exposed.addresses, sample{entry: e})
		}
	case e.value == "" && actsOnRecipients(uses):
		if len(c.standingCausesFor(domain)) > 0 {
			c.exposeMailboxOf(e.key)
		}
	case e.value != "" && hasRole(uses, catalog.Aliases):
		if slices.ContainsFunc(c.standingCausesFor(domain), c.outranksAliases) {
			c.exposed.addresses = append(c.exposed.addresses, sample{entry: e})
		}
	}
}

// outranksAliases reports whether a cause can harm an address that has an alias of its own. A catch-all or a default route cannot.
func (c *checker) outranksAliases(standing cause) bool {
	return !hasRole(c.uses[standing.table], catalog.Aliases, catalog.Transport) || c.refusesMail(standing.value)
}

// exposeMailboxOf records an address as exposed, provided that a table of recipients lists it.
func (c *checker) exposeMailboxOf(address string) {
	for _, table := range c.fixedTables(catalog.Recipients) {
		if c.hasKey(table, address) {
			c.exposed.addresses = append(c.exposed.addresses, sample{entry: entry{table: table, key: address}})
			return
		}
	}
}

// standingCausesFor returns the causes that concern a domain. It needs only a few lookups.
func (c *checker) standingCausesFor(domain string) []cause {
	causes, isKnown := c.exposed.causes[domain]
	if isKnown {
		return causes
	}
	keys := keysForDomain(domain)
	for _, key := range keys {
		c.found.exposingKeys[key] = true
	}
	for _, name := range c.tableNames() {
		if !actsOnRecipients(c.uses[name]) || c.after(name) == nil {
			continue
		}
		if dict.IsPattern(c.after(name).Type) {
			causes = append(causes, c.domainWideRules(name, domain)...)
		} else {
			causes = append(causes, c.domainWideEntries(name, keys)...)
		}
	}
	c.exposed.causes[domain] = causes
	return causes
}

// domainWideRules returns the rule of a pattern table that matches an arbitrary address of a domain, if that rule is a cause.
func (c *checker) domainWideRules(table, domain string) []cause {
	line := matchingLine(c.after(table), sampleAddress(domain))
	if line <= 0 {
		return nil
	}
	return slices.DeleteFunc(c.standingRules(table), func(rule cause) bool { return rule.line != line })
}

// domainWideEntries returns the entries of a hash table that are causes, among the keysForDomain.
func (c *checker) domainWideEntries(name string, keys []string) []cause {
	table := c.after(name)
	var causes []cause
	for _, key := range keys {
		value, exists := table.Get([]byte(key))
		e := entry{table: name, key: key, value: string(value)}
		if exists && c.concernsDomain(e, c.uses[name]) {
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

// reviewExposure reports what the standing causes do to the addresses and domains that the change exposes.
func (c *checker) reviewExposure() {
	byDomain := map[string][]sample{}
	for _, address := range c.exposed.addresses {
		_, domain := splitAddress(address.key)
		byDomain[domain] = append(byDomain[domain], address)
	}
	for _, domain := range slices.Sorted(maps.Keys(byDomain)) {
		c.judgeStanding(c.standingCausesFor(domain), byDomain[domain])
	}

	var causes []cause
	for _, domain := range c.exposed.domains {
		for _, cause := range c.standingCausesFor(domain) {
			cause.domain = domain // What it does to other domains is not new.
			causes = append(causes, cause)
		}
	}
	c.judgeStanding(causes, nil)
}
