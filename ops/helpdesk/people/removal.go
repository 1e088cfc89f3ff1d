package people

import (
	"slices"

	"postraft/dict"
	"postraft/ops/route"
)

// This file takes a departing person out of the existing entries. Each group of Person has its rule:
//
//	Lists, Copies   lose the person as a recipient
//	Colleagues      get their mail in their own mailbox again
//	StandsIn        pass to the successor until they expire
//	Aliases         are deleted, or handed over
//	Forwards        are deleted, like the mailbox and any other entry under one of the person's addresses

// removePerson applies these rules. The deletions come last, because a blind copy can have the person as both key and recipient.
func (p *departurePlanner) removePerson() {
	for _, entry := range slices.Concat(p.person.Lists, p.person.Colleagues, p.person.Copies) {
		p.set(entry.Place, withValues(entry.Item, p.person.replacedIn(entry.Permanent, ""), p.person.replacedIn(entry.Temporary, "")))
	}
	for _, forward := range p.person.StandsIn {
		p.passToHeir(forward)
	}
	for _, forward := range p.person.Colleagues {
		p.returnToMailbox(forward)
	}
	for _, alias := range p.person.Aliases {
		p.handOverOrDelete(alias)
	}
	p.report.Ending = distinct(p.report.Ending)
	for _, entry := range slices.Concat(p.person.Forwards, p.entriesKeyedByPerson()) {
		p.set(entry.Place, dict.Item{})
	}
}

// passToHeir redirects somebody's temporary forward to the person.
func (p *departurePlanner) passToHeir(forward Entry) {
	heir := p.heir()
	if heir == p.addressOf(forward.Place) {
		heir = "" // Nobody stands in for themselves.
	}
	recipients := p.person.replacedIn(forward.Temporary, heir)
	if address := p.addressOf(forward.Place); string(recipients) == address && p.permanentHop(address).Key == "" {
		recipients = nil // Only the copy for the own mailbox is left, which gets the mail without any alias.
	}
	p.set(forward.Place, withValues(forward.Item, forward.Permanent.Value, recipients))
}

// returnToMailbox makes sure that a colleague gets their own mail once their forward is deleted. If that forward has hidden a catch-all or an
// older alias, an alias to itself keeps hiding it.
func (p *departurePlanner) returnToMailbox(forward Entry) {
	address := p.addressOf(forward.Place)
	item := p.planned(forward.Place)
	if item.Permanent.Value == nil && p.uncoversAlias(address) {
		p.set(forward.Place, item.WithPermanent([]byte(address)))
	}
}

// uncoversAlias reports whether the draft lets an entry that was hidden until now take the mail of a colleague's mailbox.
func (p *departurePlanner) uncoversAlias(address string) bool {
	hop := p.hop(p.draft.Permanent, address)
	if isDomainWide(hop.Key) {
		return true
	}
	leadsElsewhere := hop.Key != "" && !slices.Equal(hop.Next, []string{address})
	return hop.Mailbox == route.MailboxListed && leadsElsewhere && !slices.Equal(hop.Next, p.permanentHop(address).Next)
}

func (p *departurePlanner) handOverOrDelete(alias Entry) {
	if p.person.owners.handedOver[alias.Key] {
		p.set(alias.Place, withValues(alias.Item, []byte(p.Successor), p.person.replacedIn(alias.Temporary, p.Successor)))
		return
	}
	p.set(alias.Place, dict.Item{})
	p.report.Ending = append(p.report.Ending, alias.Key)
}

// entriesKeyedByPerson returns the entries whose key is one of the person's addresses, such as a mailbox or a transport.
func (p *departurePlanner) entriesKeyedByPerson() []Entry {
	tables := distinct(p.AllTables(), p.ListTables)
	var own []Entry
	for _, address := range p.person.allAddresses() {
		for _, entry := range p.entriesFor(tables, address) {
			// A bare key also serves other local domains, in which the same name can be somebody else.
			if p.person.has(p.addressOf(entry.Place)) {
				own = append(own, entry)
			}
		}
	}
	for _, entry := range p.person.Copies {
		if p.person.has(p.addressOf(entry.Place)) {
			own = append(own, entry)
		}
	}
	return own
}
