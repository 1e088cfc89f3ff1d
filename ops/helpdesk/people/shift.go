package people

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/route"
)

// This file computes the shift of one address: which final recipients gain or lose its mail through a change. For example, if the alias
// "sales@ ann@, bob@" becomes "sales@ bob@, eve@", then Eve gains, Ann loses, and the recipients are Bob and Eve.
//
// A message is traced as an outside client would send it. Only if such a client reaches nobody before and after the change, as with an
// internal list, are the recipients those of a message that is submitted on the relay.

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
	var expiry expiryFinder
	now, isKnownNow := c.traceShift(address, expiry.watching(c.before), expiry.watching(c.after))
	if !isKnownNow {
		return api.Effect{Address: address, Unknown: true}
	}
	effect := api.Effect{Address: address, Now: now}
	if expiry.ofChange.IsZero() && expiry.ofOthers.IsZero() {
		return effect // The traces have met no temporary value.
	}
	later, isKnownLater := c.traceShift(address, c.before.Permanent, c.after.Permanent)
	if !isKnownLater {
		return api.Effect{Address: address, Unknown: true}
	}
	if !slices.Equal(now.Recipients, later.Recipients) || !slices.Equal(now.Gains, later.Gains) || !slices.Equal(now.Loses, later.Loses) {
		effect.AfterExpiry = &later
		c.expiries[address] = cmp.Or(expiry.ofChange, expiry.ofOthers)
	}
	return effect
}

// An expiryFinder notes when the temporary values on the way of a message end. If the change has one, that is the one to tell about.
type expiryFinder struct {
	ofChange time.Time // of the last drafted value that a trace has found
	ofOthers time.Time // the latest of the stored values
}

// watching returns the current version of a draft, whose lookups the finder observes.
func (f *expiryFinder) watching(draft Draft) Version {
	return func(table, key string, stored dict.Item) []byte {
		drafted, isDrafted := draft[api.Place{Table: table, Key: key}]
		switch {
		case drafted.IsTemporary():
			f.ofChange = drafted.Expires
		case !isDrafted && stored.Expires.After(f.ofOthers):
			f.ofOthers = stored.Expires
		}
		return draft.Current(table, key, stored)
	}
}

// compareForOwnSender is compare for a message that is submitted on the relay.
func (c *comparison) compareForOwnSender(address string) api.Effect {
	shift := func(oldVersion, newVersion Version) api.Shift {
		return shiftBetween(recipientsForLocalSender(c.Tracer(oldVersion), address), recipientsForLocalSender(c.Tracer(newVersion), address))
	}
	return api.Effect{
		Address:     address,
		Now:         shift(c.before.Current, c.after.Current),
		AfterExpiry: new(shift(c.before.Permanent, c.after.Permanent)),
	}
}

// hadRecipients reports whether anybody has got the mail for an address before the change.
func hadRecipients(effect api.Effect) bool {
	return len(effect.Now.Loses) > 0 || len(effect.Now.Recipients) > len(effect.Now.Gains)
}

// traceShift compares who gets a message for an address in two versions of the tables. isKnown is false if either trace is inconclusive.
func (c *comparison) traceShift(address string, oldVersion, newVersion Version) (shift api.Shift, isKnown bool) {
	recipient := traceable(address)
	oldTracer := c.Tracer(oldVersion)
	if oldTracer.Foreign != nil && oldTracer.Foreign(recipient) {
		return api.Shift{}, false
	}
	// The errors are for an address that no client could send. Its result is empty, which is correct here.
	oldTrace, _ := oldTracer.TraceTables(route.Mail{To: recipient})
	newTrace, _ := c.Tracer(newVersion).TraceTables(route.Mail{To: recipient})
	if oldTrace.Result == route.Unknown || newTrace.Result == route.Unknown {
		return api.Shift{}, false
	}
	oldRecipients := existing(oldTrace.Destinations)
	newRecipients := existing(newTrace.Destinations)
	if len(newRecipients) > 0 || isDomainWide(address) {
		return shiftBetween(oldRecipients, newRecipients), true
	}

	// Outside clients reach nobody after the change, but local senders may.
	newInternal := recipientsForLocalSender(c.Tracer(newVersion), recipient)
	if c.hosts(oldVersion, mailaddr.Domain(address)) && !c.hosts(newVersion, mailaddr.Domain(address)) {
		// Their message now leaves the site under the same address, which gives nobody here any mail.
		newInternal = without(newInternal, []string{address})
	}
	if len(oldRecipients) > 0 {
		shift = shiftBetween(oldRecipients, newRecipients)
	} else {
		shift = shiftBetween(recipientsForLocalSender(oldTracer, recipient), newInternal)
	}
	// Local senders can write to any foreign domain, which does not make its addresses internal.
	shift.Internal = len(newInternal) > 0 && c.hosts(newVersion, mailaddr.Domain(address))
	return shift, true
}

// shiftBetween compares two sorted lists of recipients.
func shiftBetween(oldRecipients, newRecipients []string) api.Shift {
	return api.Shift{
		Gains:      without(newRecipients, oldRecipients),
		Loses:      without(oldRecipients, newRecipients),
		Recipients: newRecipients,
	}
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

// reached returns the sorted addresses whose copies arrive, or may arrive. It undoes traceable: anyUser@DOMAIN is returned as @DOMAIN.
func reached(destinations []route.Destination) []string {
	// Mail with one of these causes may be deferred or "delivered" at first, but nobody gets it in the end.
	fatal := []route.Cause{route.CauseUnknownRecipient, route.CauseAliasLoop, route.CauseDiscarded}
	var addresses []string
	for _, to := range destinations {
		if to.Status != route.StatusBounced && !slices.Contains(fatal, to.Cause) && !isNullDevice(to) {
			addresses = append(addresses, strings.TrimPrefix(string(dict.Fold([]byte(to.Address))), anyUser))
		}
	}
	return distinct(addresses)
}

// isNullDevice reports whether a copy goes to /dev/null. In a table other than that of local(8), Postfix takes that name for a user.
func isNullDevice(to route.Destination) bool {
	return to.File == os.DevNull || mailaddr.LocalPart(to.Address) == os.DevNull
}

// existing is reached without the addresses that the tables of recipients lack. Postfix hands their copies over, but nobody is there.
// anyUser remains, because it stands for all users of a domain.
func existing(destinations []route.Destination) []string {
	isUnlisted := func(to route.Destination) bool {
		return to.Cause == route.CauseUnlistedRecipient && mailaddr.LocalPart(to.Address) != anyUser
	}
	return reached(slices.DeleteFunc(slices.Clone(destinations), isUnlisted))
}

// recipientsForLocalSender returns the existing recipients of a message that is submitted on the relay, past all SMTP restrictions.
func recipientsForLocalSender(tracer route.Tracer, address string) []string {
	isUnlisted := func(to route.Destination) bool { return to.Cause == route.CauseUnlistedRecipient }
	return reached(slices.DeleteFunc(tracer.Destinations(address), isUnlisted))
}

// without returns the addresses that are not in the second list, which must be sorted.
func without(addresses, sorted []string) []string {
	var rest []string
	for _, address := range addresses {
		if _, isIn := slices.BinarySearch(sorted, address); !isIn {
			rest = append(rest, address)
		}
	}
	return rest
}
