package engine

// This file finds the hosted domains that a change leaves without recipients. For example, one table has the recipients of example.com and
// example.org, and a new export lacks the few of example.org. No limit on deletions notices that, but Postfix rejects that domain's mail.
//
// Most deletions are harmless, so the cheapest step comes first:
//
//  1. Collect the domains of which a changed table has lost its last address.
//  2. Keep those that are still hosted, and in which Postfix no longer knows a deleted address.
//  3. Drop those that have recipients in another table.

import (
	"bytes"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/stamp"
	"postraft/ops/route"
	"postraft/ops/tables/textsearch"
)

// maxDeletedSamples is how many of a domain's deleted addresses are traced.
const maxDeletedSamples = 10

// deletedAddresses has some deleted addresses for each domain.
type deletedAddresses map[string][]string

// EmptiedDomains returns the sorted domains that some instance still hosts after a change which deletes all their recipients.
func EmptiedDomains(ctx context.Context, site *model.Site, change Change) []string {
	var domains []string
	for instance := range instanceCheckers(ctx, site, change) {
		for _, table := range instance.changedTables(change, listsRecipients) {
			domains = append(domains, instance.domainsEmptiedBy(table, change.Entries[table])...)
		}
	}
	slices.Sort(domains)
	return slices.Compact(domains)
}

func listsRecipients(use model.Use) bool {
	return use.Role == catalog.Recipients || use.Parameter == model.VirtualAliasMaps
}

// domainsEmptiedBy returns the hosted domains that lose their last recipients by the changes of one table.
func (c *checker) domainsEmptiedBy(table string, changes iter.Seq[fsm.Change]) []string {
	var deleted deletedAddresses
	if before := c.Before(table); before != nil && dict.IsPattern(before.Type) {
		deleted = c.domainsMatchedBy(before)
	} else {
		deleted = deletedByDomain(changes)
	}
	deleted.dropDomainsIn(c.After(table))

	var emptied []string
	for class, ofClass := range c.lostByClass(deleted) {
		// A few aliases such as postmaster do not replace the mailboxes, so they count only if the changed table is one of aliases.
		c.dropDomainsListedBy(class.Recipients, ofClass)
		if !c.Uses[table].HasParameter(class.Recipients) {
			c.dropDomainsListedBy(model.VirtualAliasMaps, ofClass)
		}
		emptied = slices.AppendSeq(emptied, maps.Keys(ofClass))
	}
	return emptied
}

// deletedByDomain returns the first addresses that some changes delete in each domain. An invented address stands for a catch-all.
func deletedByDomain(changes iter.Seq[fsm.Change]) deletedAddresses {
	deleted := deletedAddresses{}
	for change := range changes {
		if change.New != nil {
			continue
		}
		_, domain, hasAt := mailaddr.Cut(change.Key)
		samples := deleted[string(domain)]
		if hasAt && len(domain) > 0 && len(samples) < maxDeletedSamples && len(deleted) < model.MaxDomains {
			deleted[string(domain)] = append(samples, model.SampleAddress(string(change.Key)))
		}
	}
	return deleted
}

// domainsMatchedBy returns an invented address for each hosted domain whose addresses all match a table of rules. Nobody can tell which
// other addresses a deleted rule has matched.
func (c *checker) domainsMatchedBy(rules *fsm.Table) deletedAddresses {
	matched := deletedAddresses{}
	for _, domain := range c.ListedDomains() {
		if address := model.SampleAddress(domain); model.MatchingLine(rules, address) > 0 {
			matched[domain] = []string{address}
		}
	}
	return matched
}

// dropDomainsIn removes the domains of which a raft table has an address or a catch-all. The table may be nil.
func (d deletedAddresses) dropDomainsIn(table *fsm.Table) {
	if table == nil || len(d) == 0 || dict.IsPattern(table.Type) {
		return
	}
	entries := table.After(nil)
	if len(d) == 1 {
		// This is an ordinary deletion, which must not read every key of a large table.
		domain := slices.Collect(maps.Keys(d))[0]
		entries = table.Search(nil, textsearch.New([]byte("@"+domain)).MayBeIn)
	}
	for key := range entries {
		delete(d, string(mailaddr.Domain(key)))
		if len(d) == 0 {
			return
		}
	}
}

// lostByClass returns the hosted domains in which Postfix no longer knows one of the deleted addresses, by their address class.
func (c *checker) lostByClass(deleted deletedAddresses) map[route.Domain]deletedAddresses {
	if len(deleted) == 0 {
		return nil
	}
	before := c.OperatorTracerAt(c.Before)
	after := c.OperatorTracerAt(c.After)
	isLost := func(address string) bool {
		return isUnknownUser(after.Hop(address)) && !isUnknownUser(before.Hop(address))
	}

	var byClass map[route.Domain]deletedAddresses
	c.Batch(func() {
		byClass = map[route.Domain]deletedAddresses{} // Batch may repeat this function.
		for domain, addresses := range deleted {
			class, isKnown := after.Classify(domain)
			if !isKnown || class.Class == "" || !slices.ContainsFunc(addresses, isLost) {
				continue
			}
			if byClass[class] == nil {
				byClass[class] = deletedAddresses{}
			}
			byClass[class][domain] = addresses
		}
	})
	return byClass
}

// isUnknownUser reports whether an address certainly has no mailbox, and no alias that leads to another address.
func isUnknownUser(hop route.Hop) bool {
	isForwarded := slices.ContainsFunc(hop.Next, func(next string) bool { return next != hop.Address })
	return hop.Mailbox == route.MailboxAbsent && !isForwarded
}

// dropDomainsListedBy removes the domains that have an address in a table of a main.cf parameter, or that may have one.
func (c *checker) dropDomainsListedBy(parameter string, deleted deletedAddresses) {
	if parameter == "" {
		return
	}
	for _, table := range dict.Words(c.Config.Value(parameter)) {
		name := c.RaftTable(table)
		switch {
		case len(deleted) == 0:
			return
		case name == "":
			c.dropDomainsInLocalTable(table, deleted)
		case parameter == "local_recipient_maps" && hasBareKey(c.After(name)):
			clear(deleted) // A key such as "ann" is a recipient in every domain of mydestination.
		default:
			deleted.dropDomainsIn(c.After(name))
		}
	}
}

// dropDomainsInLocalTable is dropDomainsIn for a table outside postraft. One that cannot be listed may have recipients in any domain.
func (c *checker) dropDomainsInLocalTable(table string, deleted deletedAddresses) {
	tableType, _, _ := strings.Cut(dict.TrimProxy(table), ":")
	if dict.IsPattern(tableType) || stamp.Is(table) {
		return // A stamp has no addresses, and the traces have shown that no rule accepts the whole domain.
	}
	if c.Addresses == nil || !model.HasSourceText(table) && !model.IsDatabase(table) {
		clear(deleted)
		return
	}
	addresses, err := c.Addresses(table, slices.Sorted(maps.Keys(deleted)))
	if err != nil {
		clear(deleted)
		return
	}
	for _, address := range addresses {
		delete(deleted, mailaddr.Domain(address))
	}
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
