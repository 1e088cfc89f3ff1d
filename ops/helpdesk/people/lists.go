package people

// This file decides whether an address is a list. The answer selects the page of the address, and whether somebody can join it:
//
//	address   recipients                page     joining
//	crew@     jane@, tom@               list     is saved
//	crew@     guest@far.example         list     is saved, if the history shows that the other members have left
//	sunny@    jane@                     list     needs a confirmation, because it may be a nickname; see personal.go
//	jane@     u17@provider.example      person   is refused
//	jane@     jane@, tom@ until May     person   is refused

import (
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// Members returns the permanent members of a list, or the current ones if the whole list expires. It returns nil for the address of
// a person, even if that has several recipients.
func (d *Directory) Members(address string) []string {
	hop := d.permanentHop(address)
	isTemporary := !hop.HasOwnAlias()
	if isTemporary {
		hop = d.hop(Draft(nil).Current, address)
	}
	switch {
	case hop.Address != address || !hop.HasOwnAlias() || isMailbox(hop):
		return nil
	case isTemporary && d.hasDepartureForward(address):
		return nil
	case len(hop.Next) > 1 && d.isNamedAfterOwner(address, hop.Next):
		return nil
	case len(hop.Next) != 1 || d.hasShrunkToOne(address):
		return hop.Next
	case isTemporary:
		return nil // This is the forward of somebody who is away.
	case d.isNamedAfterOwner(address, hop.Next):
		return nil
	case mailaddr.Domain(hop.Next[0]) != mailaddr.Domain(address) && !hasGroupName(address):
		return nil // A single recipient in another domain is rather the person's mailbox there.
	default:
		return hop.Next
	}
}

// isNamedAfterOwner reports whether an alias has its own name among its recipients, and no colleague. An example is
// "anna.berg@ ab@store.example, anna@private.example".
func (d *Directory) isNamedAfterOwner(address string, recipients []string) bool {
	isOwnName := func(recipient string) bool { return isSimilarName(address, recipient) }
	isColleague := func(recipient string) bool { return !isOwnName(recipient) && d.isHosted(mailaddr.Domain(recipient)) }
	return slices.ContainsFunc(recipients, isOwnName) && !slices.ContainsFunc(recipients, isColleague)
}

// hasShrunkToOne reports whether an alias has one recipient because the other members of a list have left. The entry looks like that of
// a person, so only the history can tell.
//
// The oldest known version with that recipient decides. So a person stays a person if somebody is added to their alias and removed again.
func (d *Directory) hasShrunkToOne(address string) bool {
	aliases := d.entriesOf(d.ListTables, address)
	if len(aliases) != 1 {
		return false
	}
	alias := aliases[0]
	remaining := regularRecipientsOf(alias.Item)
	if len(remaining) != 1 {
		return false
	}
	oldest := remaining
	for _, item := range d.EarlierItems(api.Place{Table: alias.Table, Key: address}) {
		recipients := regularRecipientsOf(item)
		if !slices.Contains(recipients, remaining[0]) {
			break
		}
		oldest = recipients
	}
	return len(oldest) > 1 && !slices.Contains(oldest, address) && !d.isNamedAfterOwner(address, oldest)
}

// regularRecipientsOf returns the recipients of an alias without any temporary stand-ins. If the whole alias expires, all of them count.
func regularRecipientsOf(alias dict.Item) []string {
	if alias.Permanent.Value != nil {
		return recipientsOf(alias.Permanent)
	}
	return recipientsOf(alias.Temporary)
}

// belongsToPerson reports whether the tables show that an address with an alias is one person's. In doubt, the result is false.
func (d *Directory) belongsToPerson(address string) bool {
	hop := d.permanentHop(address)
	switch {
	case len(d.Members(address)) > 0:
		return false
	case !hop.HasOwnAlias():
		return hop.Mailbox != route.MailboxUnknown // Its only alias is a forward for a holiday or after a departure.
	case hasGroupName(address):
		return false // A group may have a shared mailbox.
	case isMailbox(hop), d.isNamedAfterOwner(address, hop.Next):
		return true
	default:
		return len(hop.Next) == 1 && d.Classify(mailaddr.Domain(hop.Next[0])) == domains.Foreign
	}
}
