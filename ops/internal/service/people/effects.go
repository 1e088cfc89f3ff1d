package people

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/service/domains"
	"postraft/ops/route"
)

// This file answers the question behind every preview: who gains mail, and who loses it? It knows nothing about the kind of change.
//
//  1. Start with the addresses whose entries change.
//  2. Trace a message for each before and after the change, both now and once temporary values have expired.
//  3. Continue with the aliases that lead to these addresses, for as long as that shows differences.

const (
	// maxCompared limits the addresses that one preview traces.
	maxCompared = 300

	// maxSearchedEntries limits step 3, which reads all aliases once for each address.
	maxSearchedEntries = 5_000_000

	// samplesPerTable is how many addresses of a table stand for a domain.
	samplesPerTable = 20

	// anyUser stands for the addresses of a domain that have no entry.
	anyUser = "anyunlisteduser"
)

// A comparison collects the effects of one draft.
type comparison struct {
	*Directory
	draft Draft

	seen      map[string]bool
	pending   []string // the addresses for the next round
	searched  int      // entries so far
	isPartial bool
}

// Effects returns the addresses whose mail a draft sends elsewhere, sorted. isPartial is true if there may be more.
func (d *Directory) Effects(ctx context.Context, draft Draft) (effects []api.Effect, isPartial bool) {
	if d.Tracer == nil {
		return nil, false
	}
	c := &comparison{Directory: d, draft: draft, seen: map[string]bool{}}
	for _, at := range slices.SortedFunc(maps.Keys(draft), comparePlaces) {
		if c.blocksHostedDomain(at) {
			effects = append(effects, api.Effect{Address: at.Key, Caution: api.BlocksDomain})
		}
		if slices.ContainsFunc(d.Uses[at.Table], decidesByRecipient) {
			c.addKey(at)
		}
	}

	for round := 0; len(c.pending) > 0 && ctx.Err() == nil; round++ {
		for _, effect := range c.comparePending(ctx) {
			if isNotable(effect) {
				effects = append(effects, effect)
			}
			// An address that strangers cannot reach can still matter as the member of a list.
			if isNotable(effect) || round == 0 {
				c.addReferrers(effect.Address)
			}
		}
	}
	slices.SortFunc(effects, func(a, b api.Effect) int { return cmp.Compare(a.Address, b.Address) })
	return effects, c.isPartial || ctx.Err() != nil
}

// CanHaveEffects reports whether Effects looks at the entries of a table with this use.
func CanHaveEffects(use catalog.Use) bool {
	return decidesByRecipient(use) || isAddressAccess(use)
}

func decidesByRecipient(use catalog.Use) bool {
	entry := catalog.Of(use)
	roles := []catalog.Role{catalog.Domains, catalog.Recipients, catalog.Aliases, catalog.LocalAliases, catalog.Canonical, catalog.BCC,
		catalog.Relocated, catalog.Transport}
	return slices.Contains(roles, entry.Role) || entry.Keys == catalog.RecipientKeys
}

func isNotable(effect api.Effect) bool {
	return effect.Unknown || effect.Caution != "" || moves(effect.Now) || effect.AfterExpiry != nil && moves(*effect.AfterExpiry)
}

func moves(shift api.Shift) bool {
	return len(shift.Gains)+len(shift.Loses) > 0
}

// add queues an address, or @DOMAIN, together with its namesakes and its forms in alias domains.
func (c *comparison) add(address string) {
	switch {
	case c.seen[address] || !c.isGranted(address):
	case len(c.seen) == maxCompared:
		c.isPartial = true
	default:
		c.seen[address] = true
		c.pending = append(c.pending, address)
		for _, form := range c.aliasDomainForms(address) {
			c.add(form)
		}
		for _, namesake := range c.namesakes(address) {
			c.add(namesake)
		}
	}
}

// addKey queues the addresses to which a changed entry applies.
func (c *comparison) addKey(at api.Place) {
	hasKeys := func(forms ...catalog.KeyForm) bool {
		return slices.ContainsFunc(c.Uses[at.Table], func(use catalog.Use) bool { return slices.Contains(forms, catalog.Of(use).Keys) })
	}
	switch {
	case len(c.seen) == maxCompared:
		c.isPartial = true
	case isUserAddress(at.Key):
		c.add(at.Key)
	case at.Key == "*" || strings.HasPrefix(at.Key, "."):
		c.isPartial = true // A wildcard applies to more domains than can be traced.
	case isDomainWide(at.Key):
		c.addDomain(at.Key)
	case !hasKeys(catalog.AddressKeys, catalog.UserKeys) || c.isHosted(at.Key):
		c.addDomain("@" + at.Key)
	case !hasKeys(catalog.DomainKeys) || !strings.Contains(at.Key, "."):
		c.add(c.addressOf(at))
	default:
		// A key such as anna.berg is a local name or a domain, and the table has both.
		c.addDomain("@" + at.Key)
		c.isPartial = true
	}
}

func (c *comparison) addDomain(atDomain string) {
	c.add(atDomain)
	tables := distinct(c.RecipientTables(), c.ListTables)
	if !c.maySearch(tables) {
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

// addReferrers queues the aliases that may lead to an address.
func (c *comparison) addReferrers(address string) {
	stem := c.stemOf(address)
	if _, isCached := c.mentions[stem]; stem == "" || !isCached && !c.maySearch(c.ForwardingTables()) {
		return
	}
	mayBeAddress := func(recipient string) bool {
		domain := domainOf(recipient)
		return c.stemOf(recipient) == stem && (domain == "" || domain == domainOf(address) || c.Classify(domain) == domains.Local)
	}
	for _, entry := range c.mentioning(stem) {
		if slices.ContainsFunc(allRecipientsOf(entry.Item), mayBeAddress) {
			c.add(c.addressOf(entry.Place))
		}
	}
	for _, hop := range c.outsideAliases().byStem[stem] {
		c.add(hop.Address)
	}
}

// maySearch charges one pass over some tables to the limit, and reports whether that allows it.
func (c *comparison) maySearch(tables []string) bool {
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
		effects = nil
		for _, address := range c.pending {
			if ctx.Err() == nil {
				effects = append(effects, c.compare(address))
			}
		}
	})
	c.pending = nil
	return effects
}

func (c *comparison) compare(address string) api.Effect {
	var stored Draft
	now, isKnownNow := c.shift(address, stored.Current, c.draft.Current)
	later, isKnownLater := c.shift(address, stored.Permanent, c.draft.Permanent)
	if !isKnownNow || !isKnownLater {
		return api.Effect{Address: address, Unknown: true, Caution: c.cautionFor(address, nil)}
	}
	effect := api.Effect{Address: address, Now: now, Caution: c.cautionFor(address, slices.Concat(now.Loses, later.Loses))}
	if !slices.Equal(now.Recipients, later.Recipients) || !slices.Equal(now.Gains, later.Gains) || !slices.Equal(now.Loses, later.Loses) {
		effect.AfterExpiry = &later
	}
	return effect
}

// shift compares who gets a message for an address in two versions of the tables.
func (c *comparison) shift(address string, from, to Version) (shift api.Shift, isKnown bool) {
	if isDomainWide(address) {
		address = anyUser + address
	}
	tracer := c.Tracer(from)
	if tracer.Foreign != nil && tracer.Foreign(address) {
		return api.Shift{}, false
	}
	// An address that no client could send has an empty result.
	old, _ := tracer.TraceTables(route.Mail{To: address})
	next, _ := c.Tracer(to).TraceTables(route.Mail{To: address})
	if old.Result == route.Unknown || next.Result == route.Unknown {
		return api.Shift{}, false
	}
	before := reached(old.Destinations)
	after := reached(next.Destinations)
	if len(before)+len(after) == 0 && !strings.HasPrefix(address, anyUser) {
		// The address takes no mail from strangers, like an internal list.
		before = reachedFromInside(tracer, address)
		after = reachedFromInside(c.Tracer(to), address)
	}
	return api.Shift{Gains: without(after, before), Loses: without(before, after), Recipients: after}, true
}

// reached returns the sorted addresses whose copies arrive, or may arrive.
func reached(destinations []route.Destination) []string {
	// Mail with one of these causes may be deferred or "delivered" at first, but nobody gets it in the end.
	fatal := []route.Cause{route.CauseUnknownRecipient, route.CauseAliasLoop, route.CauseDiscarded}
	var addresses []string
	for _, to := range destinations {
		if to.Status != route.StatusBounced && !slices.Contains(fatal, to.Cause) {
			addresses = append(addresses, strings.TrimPrefix(string(dict.Fold([]byte(to.Address))), anyUser))
		}
	}
	return distinct(addresses)
}

// reachedFromInside returns the existing recipients that get a message which no restriction stops.
func reachedFromInside(tracer route.Tracer, address string) []string {
	isUnlisted := func(to route.Destination) bool { return to.Cause == route.CauseUnlistedRecipient }
	return reached(slices.DeleteFunc(tracer.Destinations(address), isUnlisted))
}

// without returns the addresses that a sorted list lacks.
func without(addresses, sorted []string) []string {
	var rest []string
	for _, address := range addresses {
		if _, isIn := slices.BinarySearch(sorted, address); !isIn {
			rest = append(rest, address)
		}
	}
	return rest
}
