package people

// To Postfix, a mailing list and a person's address are both just aliases. But whoever is added to Jane's alias reads all of her mail,
// so that change needs a confirmation. This file guesses which of the two an address is. The first rule that applies decides:
//
//	rule   address   recipients                   guess      reason
//	1      sales@    jane@                        list       It has the name of a group, and keeps no copy in a mailbox of its own.
//	1      crew@     jane@                        list       The history shows that its other members have left.
//	2      jane@     (no alias)                   personal   It is a plain mailbox.
//	3      joe@      tom@, until 1 May            personal   It only has a temporary forward, as after a departure.
//	4      jane@     jane@provider.example        personal   It leads to one recipient.
//	4      jane@     jane@, tom@                  personal   It keeps a copy in her mailbox.
//	5      j.roe@    jr@, home@provider.example   personal   It is named after one of its recipients.
//	5      crew@     jane@, tom@                  list       It is named after none of its recipients.
//
// A wrong "personal" costs one question, and a wrong "list" gives somebody's mail away. So in doubt, an address is personal.

import (
	"slices"

	"postraft/dict/mailaddr"
)

// An addressInfo is what the tables say about one address, without their temporary values.
type addressInfo struct {
	address    string   // in the form in which Postfix looks it up
	recipients []string // of the alias that applies, which may be a catch-all

	hasAlias       bool // a catch-all does not count
	hasMailbox     bool // for certain
	mayHaveMailbox bool // also true if the table of mailboxes cannot be read
	isShrunkList   bool // the history shows that all members but one have left
}

// keepsCopy reports whether the alias lists its own address, so that Postfix also delivers to the mailbox.
func (a addressInfo) keepsCopy() bool {
	return slices.Contains(a.recipients, a.address)
}

// An addressBook answers the questions that the guess depends on. Each call may be slow, so the rules ask only what they need.
type addressBook interface {
	lookUp(address string) addressInfo

	// followAliases follows aliases with a single recipient, and returns where they end. If ship@ leads to crew@, and crew@ to two
	// people, that is crew@. An address that has no such alias ends at itself.
	followAliases(address string) string

	// currentRecipients returns the recipients of an address with its temporary alias, if it has one.
	currentRecipients(address string) []string

	// isInOwnDomain reports whether the site takes the mail for the domain of an address.
	isInOwnDomain(address string) bool
}

// seemsPersonal reports whether an address seems to belong to one person.
func seemsPersonal(book addressBook, address string) bool {
	info := book.lookUp(address)
	switch {
	case hasGroupName(address): // rule 1
		return info.keepsCopy()
	case info.isShrunkList: // rule 1
		return false
	case info.hasAlias: // rules 4 and 5
		return seemsPersonalAlias(book, address)
	case info.mayHaveMailbox: // rule 2
		return true
	default: // rule 3; a temporary alias with several recipients is a list that expires
		return len(book.currentRecipients(address)) == 1
	}
}

// seemsPersonalAlias applies rules 4 and 5 to an address that has a permanent alias.
func seemsPersonalAlias(book addressBook, address string) bool {
	// An alias with one recipient is only another name for that recipient, which may be a list.
	target := book.lookUp(book.followAliases(address))
	if target.hasMailbox || target.keepsCopy() || len(target.recipients) <= 1 {
		return true
	}
	return isNamedAfterRecipient(book, address, target.recipients) || isNamedAfterRecipient(book, target.address, target.recipients)
}

// isNamedAfterRecipient reports whether an alias has the name of one of its recipients. The other recipients then only get copies of
// that person's mail.
func isNamedAfterRecipient(book addressBook, alias string, recipients []string) bool {
	if hasGroupName(alias) {
		return false
	}
	hasEqualName := func(recipient string) bool { return mailaddr.LocalPart(recipient) == mailaddr.LocalPart(alias) }
	if slices.ContainsFunc(recipients, hasEqualName) {
		return true
	}
	hasSimilarName := func(recipient string) bool { return isSimilarName(alias, recipient) }
	return slices.ContainsFunc(possibleOwners(book, recipients), hasSimilarName)
}

// possibleOwners returns the recipients for whom a merely similar name, such as initials, is evidence enough.
func possibleOwners(book addressBook, recipients []string) []string {
	var colleagues []string
	for _, recipient := range recipients {
		if book.isInOwnDomain(recipient) {
			colleagues = append(colleagues, recipient)
		}
	}
	switch len(colleagues) {
	case 0:
		return recipients // All mail is forwarded to other sites.
	case 1:
		return colleagues
	default:
		return nil // Several colleagues form a list, even if one of them has matching initials.
	}
}
