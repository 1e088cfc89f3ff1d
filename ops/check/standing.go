package check

// A catch-all takes the mail of a mailbox whichever of the two was added first. effect.go judges the entry for a whole domain when it is
// written. This file judges the standing ones, which are already in the tables, by comparing the site with one that lacks them. An audit
// does so for all addresses, and a review for those that the change exposes to them.

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/catalog"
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
		c.judgeStanding(c.standingRules(table), nil)
	}
}

// standingRules returns the rules of a table that are causes.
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
		c.checkEffects(comparison{causes: causes, baseline: c.without(causes), isStanding: true, addresses: addresses})
	}
}

// without returns the tables as they would be without some causes. A pattern table loses all its rules.
func (c *checker) without(causes []cause) Tables {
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
	case e.origin == added && hasRole(uses, catalog.Recipients) && len(c.standingCausesFor(domain)) > 0:
		c.exposed.addresses = append(c.exposed.addresses, sample{entry: e})
	case e.value == "" && actsOnRecipients(uses) && len(c.standingCausesFor(domain)) > 0:
		for _, table := range c.fixedTables(catalog.Recipients) {
			if c.hasKey(table, e.key) {
				c.exposed.addresses = append(c.exposed.addresses, sample{entry: entry{table: table, key: e.key}})
				break
			}
		}
	}
}

// standingCausesFor returns the causes that concern a domain. It needs only a few lookups.
func (c *checker) standingCausesFor(domain string) []cause {
	causes, isKnown := c.exposed.causes[domain]
	if isKnown {
		return causes
	}
	for _, name := range c.tableNames() {
		if !actsOnRecipients(c.uses[name]) || c.after(name) == nil {
			continue
		}
		table := c.after(name)
		if dict.IsPattern(table.Type) {
			if line := matchingLine(table, sampleAddress(domain)); line > 0 {
				causes = append(causes, slices.DeleteFunc(c.standingRules(name), func(rule cause) bool { return rule.line != line })...)
			}
			continue
		}
		for _, key := range keysForDomain(domain) {
			value, exists := table.Get([]byte(key))
			if e := (entry{table: name, key: key, value: string(value)}); exists && c.concernsDomain(e, c.uses[name]) {
				causes = append(causes, c.newCause(e))
			}
		}
	}
	c.exposed.causes[domain] = causes
	return causes
}

// keysForDomain returns the keys that can stand for all addresses of a domain, the most specific first.
func keysForDomain(domain string) []string {
	keys := []string{"@" + domain, domain}
	for _, parent, _ := strings.Cut(domain, "."); parent != ""; _, parent, _ = strings.Cut(parent, ".") {
		keys = append(keys, parent, "."+parent)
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
