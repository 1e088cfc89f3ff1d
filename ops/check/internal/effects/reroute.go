package effects

// This file picks the example addresses for the preview of a change to a transport table.
//
// The preview of "example.com smtp:[backend]" should show that mail for example.com now goes to the backend. An invented address cannot
// show the new route, because Postfix rejects an unknown recipient both before and after the change. So for each domain:
//
//  1. Collect candidates: some existing addresses in the domain, and its postmaster.
//  2. Simulate a message to each candidate with the tables before the change (c.Before) and after it (c.After).
//  3. Keep the first candidate that was accepted before, and whose delivery has changed.

import (
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// ReroutedAddresses returns at most one example address for each domain that the changed entries of transport tables reroute. For a
// pattern table, pass one entry with an empty key, which means that any domain may be affected.
func (c *Checker) ReroutedAddresses(transportEntries []model.Entry) []string {
	groups := c.existingAddressesByDomain(transportEntries)

	// Batch groups slow lookups, and reruns the function until all of them are answered. The last run counts.
	var addresses []string
	c.Batch(func() { addresses = c.firstReroutedOfEach(groups) })
	return addresses
}

// existingAddressesByDomain returns one group for each hosted domain that the entries apply to. A group contains a limited sample of the
// domain's mailboxes and aliases. Entries that apply to any domain, such as "*", share one group, whose domain is allDomains.
func (c *Checker) existingAddressesByDomain(transportEntries []model.Entry) []*sampleGroup {
	var causes []cause // A cause is an entry together with the domain that it applies to.
	for _, entry := range transportEntries {
		causes = append(causes, c.newCause(entry))
	}
	// The last argument could exclude the addresses that the change edits. Here, any address will do.
	return c.sampleGroups(causes, c.Before, nil)
}

func (c *Checker) firstReroutedOfEach(groups []*sampleGroup) []string {
	var addresses []string
	for _, group := range groups {
		for _, candidate := range rerouteCandidates(group) {
			address := candidate.Key
			mayShow := c.Site.CanSee(candidate.Table, address) // The user's rights may cover only some entries.
			if mayShow && c.isRerouted(address) {
				addresses = append(addresses, address)
				break
			}
		}
	}
	return addresses
}

// rerouteCandidates returns the sampled addresses of a group, followed by the postmaster of its domain. The sample may be empty if the
// recipients are in a database, but nearly every domain has a postmaster.
func rerouteCandidates(group *sampleGroup) []sample {
	if group.domain == allDomains {
		return group.samples()
	}
	postmaster := sample{Entry: model.Entry{Key: "postmaster@" + group.domain}}
	return append(group.samples(), postmaster)
}

// isRerouted reports whether Postfix accepted mail for an address before the change, and handles it differently afterwards. It returns
// false once the time for the preview has run out.
func (c *Checker) isRerouted(address string) bool {
	if c.Ctx.Err() != nil {
		return false
	}
	// An operator's tracer simulates Postfix with all entries, including any that are hidden from the user.
	// TraceTables fails only for a malformed address. Its result is then empty, and so is not Accepted.
	mail := route.Mail{To: address}
	before, _ := c.OperatorTracerAt(c.Before).TraceTables(mail)
	after, _ := c.OperatorTracerAt(c.After).TraceTables(mail)
	return before.Result == route.Accepted && before.Verdict != after.Verdict
}
