package people

// Postfix stores a mailing list and a person's forward alike, as an alias. The help desk must tell them apart, because joining a person's
// address would give away their mail. This file classifies an alias, which selects its page in the console, and whether one can join it:
//
//	address   recipients                page     joining
//	crew@     jane@, tom@               list     is saved
//	crew@     guest@far.example         list     is saved, if the history shows that the other members have left
//	sunny@    jane@                     list     needs a confirmation, because it may be a nickname; see personal.go
//	jane@     u17@provider.example      person   is refused
//	jane@     jane@, tom@ until May     person   is refused
//
// Invariant: if an address has a permanent alias, only that decides. So a holiday forward turns no person into a list, and no list into
// a person.

import (
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// An aliasKind is the reason why an address is a list, or is not.
type aliasKind int

const (
	// These are no lists.
	noOwnAlias           aliasKind = iota // it has none, or only that of its domain or of another spelling
	ownMailbox                            // it has a mailbox, or is among its own recipients
	forwardOfDeparted                     // a temporary forward to the successors of somebody who has left
	forwardOfAbsent                       // a temporary forward to one stand-in
	forwardToOwnName                      // anna.berg@ -> ab@store.example
	forwardToOtherDomain                  // jane@ -> u17@provider.example

	// These are lists.
	ordinaryList    // crew@ -> jane@, tom@
	listShrunkToOne // crew@ -> guest@far.example, after the other members have left
	listOfOne       // sunny@ -> jane@, or a group name such as info@ -> guest@far.example
)

func (k aliasKind) isList() bool {
	return k == ordinaryList || k == listShrunkToOne || k == listOfOne
}

// A decidingAlias is the alias that decides whether an address is a list: its permanent one, or else its temporary one.
type decidingAlias struct {
	address     string
	hop         route.Hop // hop.Next has the recipients
	isTemporary bool
}

// Members returns the permanent members of a list, or the current ones if the whole list expires. It returns nil for the address of
// a person, even if that has several recipients.
func (d *Directory) Members(address string) []string {
	alias := d.decidingAliasOf(address)
	if !d.classifyAlias(alias).isList() {
		return nil
	}
	return alias.hop.Next
}

func (d *Directory) decidingAliasOf(address string) decidingAlias {
	if permanent := d.permanentHop(address); permanent.HasOwnAlias() {
		return decidingAlias{address: address, hop: permanent}
	}
	var noChange Draft
	return decidingAlias{address: address, hop: d.hop(noChange.Current, address), isTemporary: true}
}

// classifyAlias first looks for proof that an address is no list. Without that, it judges by the recipients.
func (d *Directory) classifyAlias(alias decidingAlias) aliasKind {
	if alias.hop.Address != alias.address || !alias.hop.HasOwnAlias() {
		return noOwnAlias
	}
	if isMailbox(alias.hop) {
		return ownMailbox
	}
	if alias.isTemporary && d.hasDepartureForward(alias.address) {
		return forwardOfDeparted
	}

	if len(alias.hop.Next) == 1 {
		return d.classifyAliasWithOneRecipient(alias)
	}
	if d.isNamedAfterOwner(alias.address, alias.hop.Next) {
		return forwardToOwnName
	}
	return ordinaryList
}

// classifyAliasWithOneRecipient asks the history first, because a list that has shrunk to one member can look like any of the forwards.
func (d *Directory) classifyAliasWithOneRecipient(alias decidingAlias) aliasKind {
	if d.hasShrunkToOne(alias.address) {
		return listShrunkToOne
	}
	leavesDomain := mailaddr.Domain(alias.hop.Next[0]) != mailaddr.Domain(alias.address)
	switch {
	case alias.isTemporary:
		return forwardOfAbsent
	case d.isNamedAfterOwner(alias.address, alias.hop.Next):
		return forwardToOwnName
	case leavesDomain && !hasGroupName(alias.address):
		return forwardToOtherDomain
	default:
		return listOfOne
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
	oldest := d.oldestRecipientsWith(api.Place{Table: alias.Table, Key: address}, remaining[0])
	return len(oldest) > 1 && !slices.Contains(oldest, address) && !d.isNamedAfterOwner(address, oldest)
}

// oldestRecipientsWith follows an alias back through the history for as long as it has a member, and returns the recipients that it had
// then. It returns nil if the previous version lacks the member, or is unknown.
func (d *Directory) oldestRecipientsWith(alias api.Place, member string) []string {
	var oldest []string
	for _, item := range d.EarlierItems(alias) {
		recipients := regularRecipientsOf(item)
		if !slices.Contains(recipients, member) {
			break
		}
		oldest = recipients
	}
	return oldest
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
