package people

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/feature/helpdesk/domains"
	"postraft/ops/internal/postfix/catalog"
)

// This file computes the effects of a change to the tables: who gains mail, and who loses it. Previews and confirmations show them.
//
//  1. Start with the addresses whose entries change.
//  2. Trace a message for each before and after the change, both now and once temporary values have expired (shift.go).
//  3. Continue with their referrers, the aliases that lead to these addresses, for as long as that shows differences.
//
// For example, a forward from gina@ to tom@ changes only the entry of gina@. Step 2 finds that Tom gains her mail. Step 3 finds the list
// payroll@, of which she is a member, and the next round shows that Tom gains that mail too.
//
// The work is bounded. Whenever a limit or a wildcard leaves addresses out, the result is marked as partial.

const (
	// maxCompared limits the addresses that one comparison traces.
	maxCompared = 300

	// maxSearchedEntries limits step 3, which reads all aliases once for each address.
	maxSearchedEntries = 5_000_000

	// samplesPerTable is how many addresses of a table stand for a domain.
	samplesPerTable = 20
)

// A comparison collects the effects of one change. before and after are the tables as drafts on top of the stored ones.
type comparison struct {
	*Directory
	before Draft
	after  Draft

	seen      map[string]bool     // the addresses that have ever been queued
	referrers map[string]bool     // the addresses that step 3 has found
	leadsTo   map[string][]string // for a referrer or an address in an alias domain, the addresses because of which it was queued
	pending   []string            // the addresses for the next round
	searched  int                 // the entries read so far; see maxSearchedEntries
	tested    int                 // the addresses tested for a protection so far; see maxTestedForProtection
	isPartial bool                // some affected addresses may have been left out

	expiries map[string]time.Time // see Outlook.Expiries
}

func (d *Directory) newComparison(before, after Draft) *comparison {
	return &comparison{
		Directory: d,
		before:    before,
		after:     after,
		seen:      map[string]bool{},
		referrers: map[string]bool{},
		leadsTo:   map[string][]string{},
		expiries:  map[string]time.Time{},
	}
}

// run takes the three steps, and returns an effect for each address that it has traced.
func (c *comparison) run(ctx context.Context) []api.Effect {
	if c.Tracer == nil {
		return nil
	}
	for _, at := range c.changedPlaces() {
		if slices.ContainsFunc(c.Uses[at.Table], decidesByRecipient) {
			c.addKey(at)
		}
	}
	var effects []api.Effect
	for round := 0; len(c.pending) > 0 && ctx.Err() == nil; round++ {
		for _, effect := range c.comparePending(ctx) {
			effects = append(effects, effect)
			// An address that strangers cannot reach can still matter as the member of a list.
			if effect.Unknown || movesMail(effect) || round == 0 {
				c.addReferrers(effect.Address)
			}
		}
	}
	return effects
}

func (c *comparison) changedPlaces() []api.Place {
	return slices.SortedFunc(maps.Keys(c.after), comparePlaces)
}

// notable returns the effects that are worth showing, sorted by address.
func notable(effects []api.Effect) []api.Effect {
	effects = slices.DeleteFunc(effects, func(effect api.Effect) bool {
		return !effect.Unknown && effect.Caution == "" && !movesMail(effect)
	})
	markTwins(effects)
	slices.SortStableFunc(effects, func(a, b api.Effect) int { return cmp.Compare(a.Address, b.Address) })
	return effects
}

// markTwins sets api.Effect.SameAs. The effects must be in the order of their traces, in which an address precedes those that lead to it.
func markTwins(effects []api.Effect) {
	originals := map[string]string{}
	for i, effect := range effects {
		if !isUserAddress(effect.Address) {
			continue
		}
		likeness := fmt.Sprint(userOf(effect.Address), effect.Unknown, effect.Now, permanentShift(effect))
		if original, isTwin := originals[likeness]; isTwin {
			effects[i].SameAs = original
		} else {
			originals[likeness] = effect.Address
		}
	}
}

// CanHaveEffects reports whether an Outlook looks at the entries of a table with this use.
func CanHaveEffects(use catalog.Use) bool {
	return decidesByRecipient(use) || isAddressAccess(use)
}

func decidesByRecipient(use catalog.Use) bool {
	entry := catalog.Of(use)
	roles := []catalog.Role{catalog.Domains, catalog.Recipients, catalog.Aliases, catalog.LocalAliases, catalog.Canonical, catalog.BCC,
		catalog.Relocated, catalog.Transport}
	return slices.Contains(roles, entry.Role) || entry.Keys == catalog.RecipientKeys
}

// add queues an address, or @DOMAIN, unless it is outside the caller's domains. It also queues the other addresses to which the same
// entries may apply: the same user in an alias domain, and namesakes, such as ann-marie@ for ann@ if "-" is the recipient delimiter.
func (c *comparison) add(address string) {
	if c.seen[address] || !c.isGranted(address) {
		return
	}
	if len(c.seen) == maxCompared {
		c.isPartial = true
		return
	}
	c.seen[address] = true
	c.pending = append(c.pending, address)
	c.outsideAliases() // This also finds the alias domains in those tables.
	for _, form := range c.aliasDomainForms(address) {
		c.leadsTo[form] = append(c.leadsTo[form], address)
		c.add(form)
	}
	for _, namesake := range c.namesakes(address) {
		c.add(namesake)
	}
}

// addKey queues the addresses to which a changed entry applies.
func (c *comparison) addKey(at api.Place) {
	if len(c.seen) == maxCompared {
		c.isPartial = true
		return
	}
	switch {
	case isUserAddress(at.Key) && domainOf(at.Key) == "": // ann@, which access(5) applies in every domain
		c.addInAllDomains(userOf(at.Key))
	case isUserAddress(at.Key): // ann@example.com
		c.add(at.Key)
	case at.Key == "*" || strings.HasPrefix(at.Key, "."): // A wildcard applies to more domains than can be traced.
		c.isPartial = true
	case isDomainWide(at.Key): // @example.com
		c.addDomain(at.Key)
	default:
		c.addBareKey(at)
	}
}

// addInAllDomains queues a user in the hosted domains.
func (c *comparison) addInAllDomains(user string) {
	hosted := c.someHostedDomains()
	if len(hosted) == maxTriedDomains {
		c.isPartial = true
	}
	for _, domain := range hosted {
		c.add(user + "@" + domain)
	}
}

// addBareKey is addKey for a key such as "ann" or "example.com". The uses of its table tell whether that is a user or a domain.
func (c *comparison) addBareKey(at api.Place) {
	hasKeys := func(forms ...catalog.KeyForm) bool {
		return slices.ContainsFunc(c.Uses[at.Table], func(use catalog.Use) bool { return slices.Contains(forms, catalog.Of(use).Keys) })
	}
	mayBeUser := hasKeys(catalog.AddressKeys, catalog.UserKeys) && !c.isHosted(at.Key)
	mayBeDomain := hasKeys(catalog.DomainKeys) && strings.Contains(at.Key, ".")
	switch {
	case mayBeUser && mayBeDomain: // anna.berg
		c.addDomain("@" + at.Key)
		c.isPartial = true
	case mayBeUser:
		c.add(c.addressOf(at))
	default:
		c.addDomain("@" + at.Key)
	}
}

// addDomain queues @DOMAIN, and a sample of the addresses that have entries in that domain.
func (c *comparison) addDomain(atDomain string) {
	c.add(atDomain)
	c.addProtectedTwins(atDomain)
	tables := distinct(c.RecipientTables(), c.ListTables)
	if !c.reserveSearch(tables) {
		return
	}
	for _, table := range tables {
		samples := 0
		for key := range c.Entries(table) {
			if !strings.HasSuffix(string(key), atDomain) {
				continue
			}
			if samples == samplesPerTable {
				c.isPartial = true
				break
			}
			samples++
			c.add(string(key))
		}
	}
}

// addReferrers queues the aliases that may lead to an address, or into the domain of @DOMAIN.
func (c *comparison) addReferrers(address string) {
	var referrers []string
	if isDomainWide(address) {
		referrers = c.aliasesInto(domainOf(address))
	} else {
		referrers = c.aliasesTo(address)
	}
	for _, referrer := range referrers {
		c.referrers[referrer] = true
		c.leadsTo[referrer] = append(c.leadsTo[referrer], address)
		c.add(referrer)
	}
}

// aliasesTo returns the addresses whose entries may have an address as a recipient.
func (c *comparison) aliasesTo(address string) []string {
	// Values may spell the address with an extension or without a domain, so the search is for its stem, the bare user name.
	// c.mentions caches the results of such searches.
	stem := c.stemOf(address)
	if _, isCached := c.mentions[stem]; !isCached && !c.reserveSearch(c.ForwardingTables()) {
		return nil
	}
	mayBeAddress := func(recipient string) bool {
		domain := domainOf(recipient)
		return c.stemOf(recipient) == stem && (domain == "" || domain == domainOf(address) || c.Classify(domain) == domains.Local)
	}
	var aliases []string
	for _, entry := range c.mentioning(stem) {
		if slices.ContainsFunc(allRecipientsOf(entry.Item), mayBeAddress) {
			aliases = append(aliases, c.addressOf(entry.Place))
		}
	}
	for _, hop := range c.outsideAliases().byStem[stem] {
		aliases = append(aliases, hop.Address)
	}
	return aliases
}

// aliasesInto returns the addresses of other domains whose entries have a recipient in a domain. Such a recipient need not have an entry
// of its own, so the sample of addDomain would not lead to them.
func (c *comparison) aliasesInto(domain string) []string {
	if !c.reserveSearch(c.ForwardingTables()) {
		return nil
	}
	isInDomain := func(address string) bool { return domainOf(address) == domain }
	leadsIn := func(key string, item dict.Item) bool {
		return !isInDomain(key) && slices.ContainsFunc(allRecipientsOf(item), isInDomain)
	}
	var aliases []string
	for _, table := range c.ForwardingTables() {
		for key, item := range c.Containing(table, "@"+domain) {
			if len(aliases) <= maxCompared && leadsIn(string(key), item) {
				aliases = append(aliases, c.addressOf(api.Place{Table: table, Key: string(key)}))
			}
		}
	}
	for _, hops := range c.outsideAliases().byStem {
		for _, hop := range hops {
			if slices.ContainsFunc(hop.Next, isInDomain) {
				aliases = append(aliases, hop.Address)
			}
		}
	}
	return distinct(aliases)
}

// reserveSearch counts one pass over some tables against maxSearchedEntries. If a limit has been reached, it marks the result as partial
// and returns false.
func (c *comparison) reserveSearch(tables []string) bool {
	if c.searched >= maxSearchedEntries || len(c.seen) == maxCompared {
		c.isPartial = true
		return false
	}
	for _, table := range tables {
		c.searched += c.Size(table)
	}
	return true
}

// comparePending empties the queue, and returns an effect for each of its addresses.
func (c *comparison) comparePending(ctx context.Context) []api.Effect {
	var effects []api.Effect
	c.Batch(func() {
		effects = nil // Batch repeats this function until all lookups have real answers. Only the last call counts.
		for _, address := range c.pending {
			if ctx.Err() == nil {
				effects = append(effects, c.compare(address))
			}
		}
	})
	c.pending = nil
	return effects
}
