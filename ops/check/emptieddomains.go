package check

// This file finds the hosted domains that a change leaves without recipients. For example, one table has the recipients of example.com and
// example.org, and a new export lacks the few of example.org. No limit on deletions notices that, but Postfix rejects that domain's mail.
//
// Most deletions are harmless, so the cheapest step comes first:
//
//  1. Take a few deleted addresses of each domain as samples.
//  2. Keep the domains that have no address left in the changed table.
//  3. Keep those that are still hosted, and in which Postfix now rejects a sample as an unknown user.
//  4. Keep those that have no address in the other recipient tables either (absentdomains.go).

import (
	"context"
	"iter"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
)

// maxDeletedSamples is how many of a domain's deleted addresses are traced.
const maxDeletedSamples = 10

// addressesByDomain has sample addresses, such as ann@example.org under the key example.org.
type addressesByDomain map[string][]string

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
	samples := c.sampleDeletions(table, changes)
	candidates := domainsAbsentFromRaftTable(c.After(table), slices.Sorted(maps.Keys(samples)))

	var emptied []string
	for class, domains := range c.domainsWithLostAddress(candidates, samples) {
		domains = c.domainsAbsentFromParameter(class.Recipients, domains)

		// A few aliases such as postmaster do not replace deleted mailboxes, so aliases count only if the change is to aliases.
		changesMailboxes := c.Uses[table].HasParameter(class.Recipients)
		if !changesMailboxes {
			domains = c.domainsAbsentFromParameter(model.VirtualAliasMaps, domains)
		}
		emptied = append(emptied, domains...)
	}
	return emptied
}

// sampleDeletions returns a few addresses of each domain that the changes of a table may have deleted.
func (c *checker) sampleDeletions(table string, changes iter.Seq[fsm.Change]) addressesByDomain {
	before := c.Before(table)
	if before != nil && dict.IsPattern(before.Type) {
		return c.sampleRules(before)
	}
	return sampleDeletedKeys(changes)
}

// sampleDeletedKeys returns the first addresses that some changes delete in each domain. An invented address stands for a catch-all.
func sampleDeletedKeys(changes iter.Seq[fsm.Change]) addressesByDomain {
	deleted := addressesByDomain{}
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

// sampleRules returns an invented address for each hosted domain that a pattern table accepts as a whole, as /@example\.org$/ does. The
// addresses that narrower rules match cannot be listed.
func (c *checker) sampleRules(rules *fsm.Table) addressesByDomain {
	matched := addressesByDomain{}
	for _, domain := range c.ListedDomains() {
		address := model.SampleAddress(domain)
		if model.MatchingLine(rules, address) > 0 {
			matched[domain] = []string{address}
		}
	}
	return matched
}

// domainsWithLostAddress returns the hosted domains in which the change makes Postfix reject a sample address as an unknown user. It
// groups them by address class, such as relay_domains, because each class has its own recipient tables. It keeps their order.
func (c *checker) domainsWithLostAddress(domains []string, samples addressesByDomain) map[route.Domain][]string {
	if len(domains) == 0 {
		return nil
	}
	before := c.OperatorTracerAt(c.Before)
	after := c.OperatorTracerAt(c.After)
	isLost := func(address string) bool {
		return isUnknownUser(after.Hop(address)) && !isUnknownUser(before.Hop(address))
	}

	var byClass map[route.Domain][]string
	c.Batch(func() {
		byClass = map[route.Domain][]string{} // Batch may repeat this function.
		for _, domain := range domains {
			class, isKnown := after.Classify(domain)
			isHosted := isKnown && class.Class != ""
			if isHosted && slices.ContainsFunc(samples[domain], isLost) {
				byClass[class] = append(byClass[class], domain)
			}
		}
	})
	return byClass
}

// isUnknownUser reports whether an address certainly has no mailbox, and no alias that leads to another address.
func isUnknownUser(hop route.Hop) bool {
	isForwarded := slices.ContainsFunc(hop.Next, func(next string) bool { return next != hop.Address })
	return hop.Mailbox == route.MailboxAbsent && !isForwarded
}
