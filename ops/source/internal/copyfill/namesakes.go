package copyfill

// A template does not cover a namesake: an address that no row has, although the rows have both its local part and its domain. If a site
// has info@example.com, then info@example.net is one, and a query with "login = '%u'" might find it.
//
// A large site has too many namesakes to ask for them all, and mail for the others is deferred in an outage. This file chooses those that
// occur in real mail, with the most common local parts first:
//
//   - recipients in a domain with a catch-all
//   - recipients in a relayed domain, whose mailboxes are in another database
//   - senders at the providers to which the site forwards mail
//
// A query that compares only whole addresses has no such problem (Rule.HasAddresses).

import (
	"cmp"
	"maps"
	"slices"

	"postraft/dict/fallback/copytable"
)

const (
	// These limit the number of namesakes in all domains of one kind.
	maxInCatchAllDomains = 20_000
	maxInRelayedDomains  = 5000
	maxAtProviders       = 10_000

	maxProviders = 10

	// A domain with at most this many local parts may be relayed, so that its mailboxes are in another database.
	maxRelayedLocalParts = 5
)

// addNamesakes adds the likely namesakes of a large site. localParts has a list for each domain.
func (c *chooser) addNamesakes(site *Names, localParts [][]string, domains []string) {
	var catchAlls, relayed, providers []string
	for _, domain := range domains {
		switch {
		case !c.hasNamesakesIn(domain):
		case !site.isOwnDomain[domain]:
			providers = append(providers, domain)
		case site.reachesCatchAll(domain):
			catchAlls = append(catchAlls, domain)
		case site.countLocalParts(domain) <= maxRelayedLocalParts:
			relayed = append(relayed, domain)
		}
	}
	if len(catchAlls)+len(relayed)+len(providers) == 0 {
		return
	}
	byMostAddresses := func(a, b string) int { return cmp.Compare(len(site.localsOf[b]), len(site.localsOf[a])) }
	slices.SortStableFunc(providers, byMostAddresses)

	locals := mostCommonFirst(localParts)
	c.addEvenly(locals, catchAlls, maxInCatchAllDomains)
	c.addEvenly(locals, relayed, maxInRelayedDomains)
	c.addEvenly(locals, providers[:min(len(providers), maxProviders)], maxAtProviders)
}

// hasNamesakesIn reports whether a known local part needs an answer of its own in a domain.
func (c *chooser) hasNamesakesIn(domain string) bool {
	if c.rule.Doubt != "" || c.rule.HasAddresses || !c.usesBothPartsIn(domain) {
		return false
	}

	// If the rows of this query lack the domain, its addresses share the answers of all unknown domains.
	template := copytable.AnyUser + "@" + domain
	return c.rule.ProbeFor(template, c.words).Key == template
}

// reachesCatchAll reports whether a domain or one of its aliases has a catch-all.
func (n *Names) reachesCatchAll(domain string) bool {
	return n.hasCatchAll[domain] || slices.ContainsFunc(n.aliasesOf[domain], func(alias string) bool { return n.hasCatchAll[alias] })
}

// countLocalParts returns the number of addresses in a domain and its aliases.
func (n *Names) countLocalParts(domain string) int {
	count := len(n.localsOf[domain])
	for _, alias := range n.aliasesOf[domain] {
		count += len(n.localsOf[alias])
	}
	return count
}

// mostCommonFirst returns the distinct names in some lists, ordered by the number of lists that have them.
func mostCommonFirst(lists [][]string) []string {
	counts := map[string]int{}
	for _, list := range lists {
		for _, name := range list {
			counts[name]++
		}
	}

	// Ties must fall the same way in each round. Of two names, the shorter is more often somebody else's too.
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
}

// addEvenly combines each domain with as many of the first local parts as a limit for all the combinations allows.
func (c *chooser) addEvenly(locals, domains []string, limit int) {
	for _, domain := range domains {
		share := max(limit/len(domains), 1)
		c.addAddresses(locals[:min(len(locals), share)], domain)
	}
}
