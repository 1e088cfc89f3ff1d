package people

import (
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/route"
)

// Many sites keep strangers from writing to a list such as board@, with check_recipient_access. smtpd(8) applies that rule to the
// recipient as the client has sent it, before any alias. So the protection is lost in three ways: its rule goes, the list gets a new
// name, or another address leads to the list, perhaps through an alias domain. This file notices all three by tracing, whatever kind of
// table has the rule.
//
// A rule also shows that the list's mail is internal. So it is a surprise, too, if somebody outside the site gets to read that mail.

const (
	// stranger is a sender that no site's rules know.
	stranger = "stranger@unknown.invalid"

	// maxTestedForProtection limits the addresses that one comparison tests because an alias domain leads to them.
	maxTestedForProtection = 20_000
)

// losesProtection reports whether the change lets strangers write through an address to recipients who are protected from them, now or
// once temporary values have expired.
func (r *cautionReview) losesProtection(address string) bool {
	if r.exposes(r.before.Current, r.after.Current, address) {
		return true
	}
	_, dependsOnExpiry := r.expiries[address]
	return dependsOnExpiry && r.exposes(r.before.Permanent, r.after.Permanent, address)
}

// exposes is losesProtection for two versions of the tables.
func (r *cautionReview) exposes(before, after Version, address string) bool {
	if !r.isOpen(after, address) {
		return false
	}
	if r.isProtected(before, address) {
		return true
	}
	if address == r.intent.NewName {
		return r.isProtected(before, r.intent.OldName)
	}
	if r.intent.NewName != "" && slices.Contains(r.allAliasDomainForms(r.intent.NewName), address) {
		oldTwin := mailaddr.LocalPart(r.intent.OldName) + "@" + mailaddr.Domain(address)
		return r.isProtected(before, oldTwin) || r.isProtected(before, r.intent.OldName) && !r.isOpen(before, oldTwin)
	}
	return slices.ContainsFunc(r.exposedRecipients(before, after, address), func(recipient string) bool {
		if !r.isProtected(after, recipient) {
			return false
		}
		// A domain that is closed as a whole, such as localhost, is meant to be reached through single aliases. An alias domain opens
		// all of it, which is news only once.
		if r.isRefusedByRule(after, "@"+mailaddr.Domain(recipient)) {
			return r.hop(after, traceable(address)).KeepsUser &&
				!r.bypassesDomainRule(before, mailaddr.Domain(address), mailaddr.Domain(recipient))
		}
		return true
	})
}

// bypassesDomainRule reports whether strangers can write to a domain that is an alias of a target, although a rule closes the target.
func (d *Directory) bypassesDomainRule(version Version, domain, target string) bool {
	isAlias := slices.Equal(d.hop(version, traceable("@"+domain)).Next, []string{traceable("@" + target)})
	return isAlias && d.isOpen(version, "@"+domain) && d.isRefusedByRule(version, "@"+target)
}

// exposedRecipients returns the next recipients of an open address whose exposure to strangers may be news. Those are the ones that it
// gains, and the ones that only the change protects.
func (r *cautionReview) exposedRecipients(before, after Version, address string) []string {
	hop := r.hop(after, traceable(address))
	exposed := hop.Next
	if r.isOpen(before, address) {
		// A new rule for board@ is of no use while board@old.example or vip@ leads there. But a blocked person may stay on open lists.
		mayGainProtection := func(recipient string) bool {
			isAffectedList := r.seen[r.withoutExtension(recipient)] && !isMailbox(r.hop(after, recipient))
			return (hop.KeepsUser || isAffectedList) && !r.isProtected(before, recipient)
		}
		known := slices.DeleteFunc(r.hop(before, traceable(address)).Next, mayGainProtection)
		exposed = without(hop.Next, distinct(known))
	}
	// The lists of a person who changes their name have led to that person all along.
	return slices.DeleteFunc(exposed, func(recipient string) bool { return r.withoutExtension(recipient) == r.intent.NewName })
}

// gainsOutsideReader reports whether an address outside the site gains the mail of a protected list, also through a nested one.
func (r *cautionReview) gainsOutsideReader(effect api.Effect) bool {
	version := r.after.Current
	isOutside := func(reader string) bool { return !r.isGranted(reader) || !r.hosts(version, mailaddr.Domain(reader)) }
	address := effect.Address
	if !slices.ContainsFunc(newRecipientsOf(effect), isOutside) || !r.isProtected(version, address) {
		return false
	}
	// Where a whole domain is closed, an alias with one recipient is somebody's forward.
	isForward := len(effect.Now.Recipients) == 1 && r.isRefusedByRule(version, "@"+mailaddr.Domain(address))
	return !isForward && !isMailbox(r.hop(version, address)) && !r.isFurtherName(effect)
}

// isMailbox reports whether the address of a hop has a mailbox, or an alias that keeps a copy for it.
func isMailbox(hop route.Hop) bool {
	return hop.Mailbox == route.MailboxListed || slices.Contains(hop.Next, hop.Address)
}

// addProtectedTwins queues the addresses of an alias domain that lead to protected ones. After the change "@old.example @example.com",
// board@old.example has no entry that could reveal it.
func (c *comparison) addProtectedTwins(atDomain string) {
	var hop route.Hop
	c.Batch(func() { hop = c.hop(c.after.Current, traceable(atDomain)) })
	if !hop.KeepsUser || len(hop.Next) != 1 {
		return
	}
	candidates := c.mayBeProtectedIn(mailaddr.Domain(hop.Next[0]))
	var protected []string
	c.Batch(func() {
		protected = slices.DeleteFunc(slices.Clone(candidates), func(address string) bool { return !c.isProtected(c.after.Current, address) })
	})
	for _, address := range protected {
		c.add(mailaddr.LocalPart(address) + atDomain)
	}
}

// mayBeProtectedIn returns the addresses of a domain that have an access rule, and then its aliases and mailboxes, to which a pattern, a
// file or a rule for the whole domain may apply.
func (c *comparison) mayBeProtectedIn(domain string) []string {
	tables := slices.Concat(c.tablesWhere(isRecipientAccess), c.ListTables, c.mailboxTables())
	var addresses []string
	for _, table := range tables {
		for key := range c.Containing(table, "@"+domain) {
			if !isUserAddress(string(key)) || mailaddr.Domain(string(key)) != domain {
				continue
			}
			if c.tested == maxTestedForProtection {
				c.isPartial = true
				return addresses
			}
			c.tested++
			addresses = append(addresses, string(key))
		}
	}
	return addresses
}

// isOpen reports whether a stranger's message for an address reaches anybody.
func (d *Directory) isOpen(version Version, address string) bool {
	result := d.traceFrom(version, stranger, address)
	return result.Result == route.Accepted && len(existing(result.Destinations)) > 0
}

// isProtected reports whether a hosted address has recipients, but a rule keeps strangers from reaching them.
func (d *Directory) isProtected(version Version, address string) bool {
	if !d.hosts(version, mailaddr.Domain(address)) || !d.isRefusedByRule(version, address) {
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
