package people

import (
	"slices"

	"postraft/ops/route"
)

// Many sites keep strangers from writing to a list such as board@, with check_recipient_access. smtpd(8) applies that rule to the
// recipient as the client has sent it, before any alias. So the protection is lost in three ways: its rule goes, the list gets a new
// name, or another address leads to the list. This file notices all three by tracing, whatever kind of table has the rule.

const (
	// stranger is a sender that no site's rules know.
	stranger = "stranger@unknown.invalid"

	// maxExaminedRecipients limits the new recipients of one alias that are tested for a protection.
	maxExaminedRecipients = 20
)

// losesProtection reports whether the change lets strangers write through an address to recipients who were protected from them.
func (r *cautionReview) losesProtection(address string) bool {
	if !r.isOpen(r.after.Current, address) {
		return false
	}
	if r.isProtected(r.before.Current, address) {
		return true
	}
	if address == r.intent.NewName {
		return r.isProtected(r.before.Current, r.intent.OldName)
	}
	return slices.ContainsFunc(r.addedRecipients(address), func(recipient string) bool {
		// A domain that is closed as a whole, such as localhost, is meant to be reached through aliases.
		return r.isProtected(r.after.Current, recipient) && !r.isRefusedByRule(r.after.Current, "@"+domainOf(recipient))
	})
}

// addedRecipients returns the first recipients that the change adds to the alias of an address.
func (r *cautionReview) addedRecipients(address string) []string {
	if _, isWritten := r.writtenAlias(address); !isWritten {
		return nil
	}
	old := r.hop(r.before.Current, address).Next
	added := without(r.hop(r.after.Current, address).Next, distinct(old))
	// The lists of a person who changes their name have led to that person all along.
	added = slices.DeleteFunc(added, func(recipient string) bool { return r.withoutExtension(recipient) == r.intent.NewName })
	return added[:min(len(added), maxExaminedRecipients)]
}

// isOpen reports whether a stranger's message for an address reaches anybody.
func (d *Directory) isOpen(version Version, address string) bool {
	result := d.traceFrom(version, stranger, address)
	return result.Result == route.Accepted && len(reached(result.Destinations)) > 0
}

// isProtected reports whether a hosted address has recipients, but a rule keeps strangers from reaching them.
func (d *Directory) isProtected(version Version, address string) bool {
	if !d.hosts(version, domainOf(address)) || !d.isRefusedByRule(version, address) {
		return false
	}
	tracer := d.Tracer(version)
	tracer.Hidden = nil
	return len(recipientsForLocalSender(tracer, traceable(address))) > 0
}

// isRefusedByRule reports whether a restriction rejects, defers or discards a stranger's message, as opposed to the address being unknown.
func (d *Directory) isRefusedByRule(version Version, address string) bool {
	result := d.traceFrom(version, stranger, address)
	switch result.Result {
	case route.Rejected, route.Deferred:
		return result.Cause == ""
	case route.Accepted:
		return len(result.Destinations) == 0
	default:
		return false
	}
}

// traceFrom traces a message from outside. It also follows the entries that the caller may not see, so its result must not be shown.
// Whether the message is accepted is no secret, because anybody can send it.
func (d *Directory) traceFrom(version Version, sender, address string) route.Result {
	tracer := d.Tracer(version)
	tracer.Hidden = nil
	result, _ := tracer.TraceTables(route.Mail{From: sender, To: traceable(address)}) // An invalid address has an empty result.
	return result
}
