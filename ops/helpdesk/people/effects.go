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
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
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
// Nothing is sampled. If the time or one of the limits below leaves an address out, the result is partial, and the console asks about that.

const (
	// maxCompared limits the addresses that one comparison queues. The time usually ends first.
	maxCompared = 50_000

	// maxComparedInDomains limits the addresses that are traced because an entry for their whole domain changes. It keeps the preview of
	// a single entry within a few seconds.
	maxComparedInDomains = 2000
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
	tested    int                 // the addresses tested for a protection so far; see maxTestedForProtection
	isPartial bool                // some affected addresses may have been left out

	hosted   []string             // caches hostedDomains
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
	c.addChangedKeys()
	var effects []api.Effect
	for round := 0; len(c.pending) > 0 && ctx.Err() == nil; round++ {
		var moved []string
		for _, effect := range c.comparePending(ctx) {
			effects = append(effects, effect)
			// An address that strangers cannot reach can still matter as the member of a list.
			if effect.Unknown || movesMail(effect) || round == 0 {
				moved = append(moved, effect.Address)
			}
		}
		c.addReferrers(ctx, moved)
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
		likeness := fmt.Sprint(mailaddr.LocalPart(effect.Address), effect.Unknown, effect.Now, permanentShift(effect))
		if original, isTwin := originals[likeness]; isTwin {
			effects[i].SameAs = original
		} else {
			originals[likeness] = effect.Address
		}
	}
}

// CanHaveEffects reports whether an Outlook looks at the entries of a table with this use.
func CanHaveEffects(use catalog.Use) bool {
	return DecidesByRecipient(use) || isAddressAccess(use)
}

// DecidesByRecipient reports whether a table with this use can change who gets the mail for an address.
func DecidesByRecipient(use catalog.Use) bool {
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

// addChangedKeys queues the addresses to which the changed entries apply (step 1).
func (c *comparison) addChangedKeys() {
	var atDomains []string
	for _, at := range c.changedPlaces() {
		if !slices.ContainsFunc(c.Uses[at.Table], DecidesByRecipient) {
			continue
		}
		for _, address := range c.addressesOfKey(at) {
			c.add(address)
			if isDomainWide(address) {
				atDomains = append(atDomains, address)
			}
		}
	}
	atDomains = distinct(atDomains)
	for _, atDomain := range atDomains {
		c.addProtectedTwins(atDomain)
	}
	c.addAddressesIn(atDomains)
}

// addressesOfKey returns what a key applies to. @DOMAIN stands for all addresses of a domain.
func (c *comparison) addressesOfKey(at api.Place) []string {
	switch {
	case isUserAddress(at.Key) && mailaddr.Domain(at.Key) == "": // ann@, which access(5) applies in every domain
		return c.inHostedDomains(at.Key, "")
	case strings.Contains(at.Key, "@"): // ann@example.com or @example.com
		return []string{at.Key}
	case at.Key == "*":
		return c.inHostedDomains("@", "")
	case strings.HasPrefix(at.Key, "."): // .example.com
		return c.inHostedDomains("@", at.Key)
	default:
		return c.addressesOfBareKey(at)
	}
}

// inHostedDomains returns a prefix, such as "ann@", joined to each hosted domain that has a suffix.
func (c *comparison) inHostedDomains(prefix, suffix string) []string {
	if c.hosted == nil {
		c.hosted = c.hostedDomains()
	}
	var addresses []string
	for _, domain := range c.hosted {
		if strings.HasSuffix(domain, suffix) {
			addresses = append(addresses, prefix+domain)
		}
	}
	return addresses
}

// addressesOfBareKey is addressesOfKey for a key such as "ann" or "example.com". The uses of its table tell whether that is a user or a
// domain.
func (c *comparison) addressesOfBareKey(at api.Place) []string {
	hasKeys := func(forms ...catalog.KeyForm) bool {
		return slices.ContainsFunc(c.Uses[at.Table], func(use catalog.Use) bool { return slices.Contains(forms, catalog.Of(use).Keys) })
	}
	mayBeUser := hasKeys(catalog.AddressKeys, catalog.UserKeys)
	mayBeDomain := hasKeys(catalog.DomainKeys) && strings.Contains(at.Key, ".")
	switch {
	case mayBeUser && mayBeDomain && c.looksLikeUser(at): // anna.berg
		return []string{c.addressOf(at), "@" + at.Key}
	case mayBeUser && !mayBeDomain && !c.isHosted(at.Key):
		return []string{c.addressOf(at)}
	case hasKeys(catalog.TransportKeys, catalog.RecipientKeys): // These keys may also match subdomains.
		return append(c.inHostedDomains("@", "."+at.Key), "@"+at.Key)
	default:
		return []string{"@" + at.Key}
	}
}

// looksLikeUser reports whether a key in a table of both aliases and domains may mean a user. The value for a domain is a word such as OK.
func (c *comparison) looksLikeUser(at api.Place) bool {
	values := string(c.storedValue(at)) + string(c.before[at].Current().Value) + string(c.plannedValue(at))
	return strings.Contains(values, "@") || c.permanentHop(c.addressOf(at)).Mailbox == route.MailboxListed
}

// addAddressesIn queues the addresses that have entries in some domains, which are sorted and have the form @DOMAIN.
func (c *comparison) addAddressesIn(atDomains []string) {
	added := 0
	for _, table := range distinct(c.RecipientTables(), c.ListTables) {
		for key := range c.containingAny(table, atDomains) {
			address := string(key)
			_, isInDomains := slices.BinarySearch(atDomains, "@"+mailaddr.Domain(address))
			if !isInDomains || c.seen[address] {
				continue
			}
			if added == maxComparedInDomains {
				c.isPartial = true
				return
			}
			added++
			c.add(address)
		}
	}
}

// addReferrers queues the aliases that may lead to some addresses, or into the domain of @DOMAIN (step 3).
func (c *comparison) addReferrers(ctx context.Context, addresses []string) {
	c.searchMentions(c.stemsOf(addresses))
	for _, address := range addresses {
		if ctx.Err() != nil {
			return
		}
		var referrers []string
		if isDomainWide(address) {
			referrers = c.aliasesInto(mailaddr.Domain(address))
		} else {
			referrers = c.aliasesTo(address)
		}
		for _, referrer := range referrers {
			c.referrers[referrer] = true
			c.leadsTo[referrer] = append(c.leadsTo[referrer], address)
			c.add(referrer)
		}
	}
}

// aliasesTo returns the addresses whose entries may have an address as a recipient.
func (c *comparison) aliasesTo(address string) []string {
	// Values may spell the address with an extension or without a domain, so the search is for its stem.
	stem := c.stemOf(address)
	mayBeAddress := func(recipient string) bool {
		domain := mailaddr.Domain(recipient)
		return c.stemOf(recipient) == stem && (domain == "" || domain == mailaddr.Domain(address) || c.Classify(domain) == domains.Local)
	}
	var aliases []string
	for _, entry := range c.naming(stem) {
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
// of its own, so addAddressesIn would not lead to them.
func (c *comparison) aliasesInto(domain string) []string {
	isInDomain := func(address string) bool { return mailaddr.Domain(address) == domain }
	leadsIn := func(key string, item dict.Item) bool {
		return !isInDomain(key) && slices.ContainsFunc(allRecipientsOf(item), isInDomain)
	}
	var aliases []string
	for _, table := range c.ForwardingTables() {
		for key, item := range c.Containing(table, "@"+domain) {
			if leadsIn(string(key), item) {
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
