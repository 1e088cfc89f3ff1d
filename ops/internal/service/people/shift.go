package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/route"
)

// This file compares the final recipients of one address before and after a change. A message is traced as a stranger would send it.
// Only if strangers reach nobody on either side, as with an internal list, is it traced as a local sender would send it.

// anyUser is the local part that stands for the addresses of a domain that have no entry.
const anyUser = "anyunlisteduser"

// traceable returns the recipient to trace for an address, or for @DOMAIN.
func traceable(address string) string {
	if isDomainWide(address) {
		return anyUser + address
	}
	return address
}

// compare returns the effect of the change on an address, without a caution.
func (c *comparison) compare(address string) api.Effect {
	now, isKnownNow := c.shift(address, c.before.Current, c.after.Current)
	later, isKnownLater := c.shift(address, c.before.Permanent, c.after.Permanent)
	if !isKnownNow || !isKnownLater {
		return api.Effect{Address: address, Unknown: true}
	}
	effect := api.Effect{Address: address, Now: now}
	if !slices.Equal(now.Recipients, later.Recipients) || !slices.Equal(now.Gains, later.Gains) || !slices.Equal(now.Loses, later.Loses) {
		effect.AfterExpiry = &later
	}
	return effect
}

// shift compares who gets a message for an address in two versions of the tables.
func (c *comparison) shift(address string, from, to Version) (shift api.Shift, isKnown bool) {
	recipient := traceable(address)
	tracer := c.Tracer(from)
	if tracer.Foreign != nil && tracer.Foreign(recipient) {
		return api.Shift{}, false
	}
	// An address that no client could send has an empty result.
	old, _ := tracer.TraceTables(route.Mail{To: recipient})
	next, _ := c.Tracer(to).TraceTables(route.Mail{To: recipient})
	if old.Result == route.Unknown || next.Result == route.Unknown {
		return api.Shift{}, false
	}
	before := reached(old.Destinations)
	after := reached(next.Destinations)
	var internal []string
	if len(after) == 0 && !isDomainWide(address) {
		internal = recipientsForLocalSender(c.Tracer(to), recipient)
		if len(before) == 0 {
			before = recipientsForLocalSender(tracer, recipient)
			after = internal
		}
	}
	return api.Shift{
		Gains:      without(after, before),
		Loses:      without(before, after),
		Recipients: after,
		Internal:   len(internal) > 0 && c.hosts(to, domainOf(address)), // Anybody inside can write to a foreign domain.
	}, true
}

// permanentShift returns the shift of an effect once all temporary values have expired.
func permanentShift(effect api.Effect) api.Shift {
	if effect.AfterExpiry != nil {
		return *effect.AfterExpiry
	}
	return effect.Now
}

// movesMail reports whether anybody gains or loses mail, now or after an expiry.
func movesMail(effect api.Effect) bool {
	later := permanentShift(effect)
	return len(effect.Now.Gains)+len(effect.Now.Loses)+len(later.Gains)+len(later.Loses) > 0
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

// recipientsForLocalSender returns the existing recipients of a message that is submitted on the relay, past all SMTP restrictions.
func recipientsForLocalSender(tracer route.Tracer, address string) []string {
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
