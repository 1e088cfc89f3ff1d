package people

// To Postfix, a mailing list and a person's address are both just aliases. But whoever is added to Jane's alias reads all of her mail,
// so that change needs a confirmation. This file guesses which of the two an address is:
//
//	alias    recipients                    guess     reason
//	jane@    jane@provider.example         personal  It has one recipient.
//	jane@    jane@, tom@                   personal  It keeps a copy in her mailbox.
//	j.roe@   jr@, home@provider.example    personal  The only recipient that we host has her initials.
//	crew@    jane@, tom@                   list      It has several recipients, and is named after none of them.
//	ship@    crew@                         list      It is another name for a list.
//	sales@   jane@                         list      It has the name of a group.
//
// A wrong "personal" costs one question, and a wrong "list" gives somebody's mail away. So in doubt, an address is personal.

import (
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/route"
)

// isPersonal reports whether an address seems to belong to one person, in the tables as they were before a change.
func (d *Directory) isPersonal(before Draft, address string) bool {
	// A hop is the result of one alias lookup, and its field Next has the recipients. A permanent hop ignores holiday forwards.
	hop := d.permanentHop(address)
	if hasGroupName(address) {
		keepsCopyInMailbox := slices.Contains(hop.Next, hop.Address)
		return keepsCopyInMailbox
	}
	if hop.HasOwnAlias() {
		return d.isPersonalAlias(before, address, hop)
	}
	if hop.Mailbox != route.MailboxAbsent {
		return true
	}

	// The address can only have a temporary alias. With one recipient, that is the forward of a person who has left. With several, it
	// is a list that expires.
	temporaryRecipients := d.hop(before.Current, address).Next
	return len(temporaryRecipients) == 1
}

// isPersonalAlias is isPersonal for an address that has a permanent alias, which is firstHop.
func (d *Directory) isPersonalAlias(before Draft, address string, firstHop route.Hop) bool {
	// An alias with one recipient is only another name, as ship@ is for crew@. So the end of a chain of these aliases decides.
	lastHop := firstHop
	if chain := d.aliasChain(address); len(chain) > 0 {
		lastHop = d.permanentHop(chain[len(chain)-1])
	}
	recipients := lastHop.Next
	if isMailbox(lastHop) || len(recipients) <= 1 {
		return true
	}

	isHosted := func(recipient string) bool { return d.hosts(before.Permanent, mailaddr.Domain(recipient)) }
	return isNamedAfterRecipient(address, recipients, isHosted) || isNamedAfterRecipient(lastHop.Address, recipients, isHosted)
}

// isNamedAfterRecipient reports whether an alias has the name of one of its recipients. The other recipients then only get copies of
// that person's mail. isHosted reports whether a recipient is in one of the site's own domains.
func isNamedAfterRecipient(alias string, recipients []string, isHosted func(recipient string) bool) bool {
	if hasGroupName(alias) {
		return false
	}
	for _, recipient := range recipients {
		if mailaddr.LocalPart(recipient) == mailaddr.LocalPart(alias) {
			return true
		}
	}

	// A name that is only similar is weaker evidence. Two hosted recipients are probably two colleagues, and so form a list.
	var hosted []string
	for _, recipient := range recipients {
		if isHosted(recipient) {
			hosted = append(hosted, recipient)
		}
	}
	switch len(hosted) {
	case 0:
		return slices.ContainsFunc(recipients, func(recipient string) bool { return isSameName(alias, recipient) })
	case 1:
		return isSameName(alias, hosted[0])
	default:
		return false
	}
}
