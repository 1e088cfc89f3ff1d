package people

import (
	"maps"
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/route"
)

// An alias such as jobs@ that leads only to a departing person normally ends with them. This file decides which of those aliases pass to
// the successor instead: the ones that the caller has chosen, and the ones that the site must not lose.

// isRequiredAddress reports whether every domain must accept an address; see RFC 5321, section 4.5.1, and RFC 2142.
func isRequiredAddress(address string) bool {
	return mailaddr.LocalPart(address) == "postmaster" || mailaddr.LocalPart(address) == "abuse"
}

// isRoot reports whether an address gets the mail of cron jobs. Without an alias, that collects in a mailbox which nobody reads.
func isRoot(address string) bool {
	return mailaddr.LocalPart(address) == "root"
}

// isRoleAddress reports whether an address belongs to a duty, and not to whoever has that duty now.
func isRoleAddress(address string) bool {
	return isRequiredAddress(address) || isRoot(address)
}

// decideHandOver completes HandOver, and takes those aliases out of the person's addresses.
func (p *departurePlanner) decideHandOver() error {
	if p.heir() != "" {
		p.handOverRoleAddresses()
	}
	if err := p.checkHandOver(); err != nil {
		return err
	}
	if len(p.HandOver) == 0 {
		return nil
	}
	// Once jobs@ is the successor's, a list that names it no longer concerns the person. So the search is repeated.
	id := p.person.owners.identity
	id.handedOver = setOf(p.HandOver)
	p.person = p.findByIdentity(id)
	return nil
}

// heir returns who takes over the person's duties, or "". With the outcome Moved, Successor is the person's own new address, which must not
// get the mail of their previous employer.
func (e Departure) heir() string {
	if e.Outcome == Moved {
		return ""
	}
	return e.Successor
}

func (p *departurePlanner) handOverRoleAddresses() {
	isHandedOver := setOf(p.HandOver)
	for _, alias := range slices.Concat(p.person.Aliases, p.person.Colleagues) {
		if !isRoleAddress(alias.Key) || !p.Writable(alias.Table) || isHandedOver[alias.Key] {
			continue
		}
		if !isRoot(alias.Key) && p.permanentHop(p.addressOf(alias.Place)).Mailbox == route.MailboxListed {
			continue // The mail returns to that mailbox.
		}
		isHandedOver[alias.Key] = true
		p.remark("Somebody must get the mail for " + alias.Key + ", so it passes to " + p.Successor + " permanently.")
	}
	p.HandOver = slices.Sorted(maps.Keys(isHandedOver))
}

// checkHandOver returns an error unless the successor is somebody else, and gets something that the person can give.
func (p *departurePlanner) checkHandOver() error {
	isTransferable := setOf(p.person.Transferable())
	for _, key := range p.HandOver {
		if !isTransferable[key] {
			return api.Errorf(api.BadData, "%.100q cannot be handed over: it is no further alias that leads only to this person", key)
		}
	}
	if p.Successor != "" && p.person.has(p.Successor) {
		return api.Errorf(api.BadData, "the successor cannot be %s, because that is an address of the same person", p.Successor)
	}
	if p.Successor != "" && !p.needsSuccessor() && len(p.person.StandsIn) == 0 {
		return api.Errorf(api.BadData, "the successor would get nothing; choose a forward, hand an address over, or clear that field")
	}
	return nil
}
