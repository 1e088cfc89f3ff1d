package effects

// A catch-all such as "@example.com office@example.com" takes the mail of the mailbox ann@example.com, whichever was added first.
// harm.go notices that when the catch-all is written. This file notices it when the catch-all is already there. Its terms are:
//
//   - A cause is an entry or a rule that affects addresses which it does not name. It is standing if the tables already have it.
//   - A change exposes an address if it puts it within the reach of a standing cause: it adds the mailbox or its domain, or deletes the
//     entry for ann@example.com that took precedence over the catch-all.
//
// Standing causes are judged by tracing addresses through the tables, and through a copy that lacks the causes. An audit does so for all
// addresses. A review collects the exposed ones (NoteExposure), and traces only those (ReviewExposure).

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
)

// exposure has what a change puts within the reach of standing causes.
type exposure struct {
	causes    map[string][]cause // by domain; caches standingCausesFor
	addresses []sample           // new ones, and those that have lost the entry which took precedence
	domains   []string           // newly hosted ones
}

// AuditStanding judges all standing causes in some tables.
func (c *Checker) AuditStanding(tables []string) {
	c.judgeStanding(c.causes, nil)
	for _, table := range tables {
		rules := c.standingRules(table)
		removed := rules
		if len(rules) > 0 && c.Uses[table].HasRole(catalog.Aliases) {
			// A rule takes precedence over an entry for the domain. If that stayed in the baseline, each would hide the harm of the other.
			masked := slices.DeleteFunc(slices.Clone(c.causes), func(fixed cause) bool { return c.LostDomains[fixed.domain] })
			removed = slices.Concat(rules, masked)
		}
		c.checkEffects(comparison{causes: rules, baseline: c.tablesWithout(removed), isStanding: true})
	}
}

// standingRules returns the rules of a table that are causes: those that redirect or refuse recipients, and those that may refuse every
// client or sender.
func (c *Checker) standingRules(name string) []cause {
	table := c.After(name)
	uses := c.Uses[name]
	if table == nil || !dict.IsPattern(table.Type) {
		return nil
	}
	var causes []cause
	switch {
	case uses.ActsOnRecipients():
		for e := range model.EntriesOf(name, table) {
			if !uses.HasRole(catalog.Access) || model.IsRefusal(e.Value) {
				causes = append(causes, c.newCause(e))
			}
		}
	case uses.HasRole(catalog.Access):
		for e := range model.EntriesOf(name, table) {
			if !model.IsRefusal(e.Value) {
				break // The table is an allowlist, which is meant to refuse all others.
			}
			if c.mayMatchEverybody(e) {
				causes = append(causes, cause{Entry: e, senders: model.Strangers()})
			}
		}
	}
	return causes
}

// judgeStanding reports what some causes do to the given addresses, or to all if that list is nil.
func (c *Checker) judgeStanding(causes []cause, addresses []sample) {
	if len(causes) > 0 {
		c.checkEffects(comparison{causes: causes, baseline: c.tablesWithout(causes), isStanding: true, addresses: addresses})
	}
}

// tablesWithout returns the tables as they would be without some causes. A pattern table loses all its rules.
func (c *Checker) tablesWithout(causes []cause) model.Tables {
	replaced := map[string]*fsm.Table{}
	editors := map[string]*fsm.ItemEditor{}
	for _, cause := range causes {
		if cause.IsRule() {
			replaced[cause.Table] = model.EmptyTable()
			continue
		}
		if editors[cause.Table] == nil {
			editors[cause.Table] = c.After(cause.Table).EditItems()
		}
		editors[cause.Table].Set([]byte(cause.Key), dict.Item{})
	}
	for name, editor := range editors {
		replaced[name] = editor.Table()
	}
	return model.Overlay(c.After, replaced)
}

// NoteExposure records an address or a domain that a changed entry exposes. The value of a deleted entry is empty.
func (c *Checker) NoteExposure(e model.Entry, uses model.Uses) {
	if len(c.exposed.addresses)+len(c.exposed.domains) >= maxSamples {
		return
	}
	if e.IsNewDomain(uses) && len(c.standingCausesFor(e.Key)) > 0 {
		c.exposed.domains = append(c.exposed.domains, e.Key)
	}
	localPart, domain := model.SplitAddress(e.Key)
	if localPart == "" || domain == "" {
		return
	}
	switch {
	case e.Origin == model.Added && uses.HasRole(catalog.Recipients):
		if len(c.standingCausesFor(domain)) > 0 {
			c.exposed.addresses = append(c.exposed.addresses, sample{Entry: e})
		}
	case e.Value == "" && uses.ActsOnRecipients():
		if len(c.standingCausesFor(domain)) > 0 {
			c.exposeMailboxOf(e.Key)
		}
	case e.Value != "" && uses.HasRole(catalog.Aliases):
		if slices.ContainsFunc(c.standingCausesFor(domain), c.outranksAliases) {
			c.exposed.addresses = append(c.exposed.addresses, sample{Entry: e})
		}
	}
}

// outranksAliases reports whether a cause can harm an address that has an alias of its own. A catch-all or a default route cannot.
func (c *Checker) outranksAliases(standing cause) bool {
	return !c.Uses[standing.Table].HasRole(catalog.Aliases, catalog.Transport) || c.RefusesMail(standing.Value)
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

// standingCausesFor returns the causes that concern a domain. It needs only a few lookups.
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

// ReviewExposure reports what the standing causes do to the addresses and domains that the change exposes.
func (c *Checker) ReviewExposure() {
	byDomain := map[string][]sample{}
	for _, address := range c.exposed.addresses {
		_, domain := model.SplitAddress(address.Key)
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
