package people

import (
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
	p.person = p.withoutAliases(p.person, p.HandOver)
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
	for _, key := range p.roleAliases(p.person) {
		if !slices.Contains(p.HandOver, key) {
			p.remark("Somebody must get the mail for " + key + ", so it passes to " + p.Successor + " permanently.")
		}
	}
	p.HandOver = distinct(p.HandOver, p.roleAliases(p.person))
}

// roleAliases returns the sorted keys of a person's aliases that pass to any heir, such as postmaster@.
func (d *Directory) roleAliases(person Person) []string {
	var keys []string
	for _, alias := range slices.Concat(person.Aliases, person.Colleagues) {
		if !isRoleAddress(alias.Key) || !d.Writable(alias.Table) {
			continue
		}
		if !isRoot(alias.Key) && d.permanentHop(d.addressOf(alias.Place)).Mailbox == route.MailboxListed {
			continue // The mail returns to that mailbox.
		}
		keys = append(keys, alias.Key)
	}
	return distinct(keys)
}

// HandOverChoices divides the aliases that lead only to a departing person by who decides about them. Both lists are sorted.
type HandOverChoices struct {
	Optional  []string // pass to the successor only if they are in Departure.HandOver
	Automatic []string // pass to any successor, such as postmaster@
}

// ChoicesFor returns the choices in a person's departure, of which the caller has already chosen some.
//
// An alias that leads to another one follows it to the successor. So once jobs@ is chosen, there is no choice about careers@, which leads
// to jobs@, and neither list has it.
func (d *Directory) ChoicesFor(person Person, outcome Outcome, chosen []string) HandOverChoices {
	var automatic []string
	if outcome != Moved {
		automatic = d.roleAliases(person)
	}
	var optional []string
	for _, key := range person.Transferable() {
		if slices.Contains(chosen, key) && !slices.Contains(automatic, key) {
			optional = append(optional, key)
		}
	}

	// The search still finds the aliases that are handed over, but no longer those that lead to them.
	remaining := d.withoutAliases(person, slices.Concat(automatic, optional))
	for _, alias := range slices.Concat(remaining.Aliases, remaining.Colleagues) {
		if d.Writable(alias.Table) && !slices.Contains(automatic, alias.Key) {
			optional = append(optional, alias.Key)
		}
	}
	return HandOverChoices{Optional: distinct(optional), Automatic: automatic}
}

// withoutAliases returns a person after some of their aliases have passed to somebody else. Once jobs@ is the successor's, a list that names
// it no longer concerns the person, so the search is repeated.
func (d *Directory) withoutAliases(person Person, keys []string) Person {
	if len(keys) == 0 {
		return person
	}
	id := person.owners.identity
	id.handedOver = setOf(keys)
	return d.findByIdentity(id)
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
