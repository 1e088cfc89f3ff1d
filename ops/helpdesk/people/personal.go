package people

// To Postfix, a list and a person's address are both just aliases. But whoever is added to "jane@ jane@provider.example" reads all of Jane's
// mail. This file tells the two apart, so that such a change needs a confirmation.
//
// A wrong "personal" costs a question, and a wrong "list" gives somebody's mail away. So an address is personal unless it shows that it
// is a list: by leading to several people, or by a name such as sales@.

import (
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/route"
)

// groupNames are the local parts that stand for a group or a function, also while it has only one member. They include those of RFC 2142.
const groupNames = `abuse accounting accounts all billing board contact everybody everyone finance hello help helpdesk hostmaster hr info
	jobs legal marketing noc office orders postmaster press root sales security service staff support team webmaster`

func hasGroupName(address string) bool {
	return slices.Contains(strings.Fields(groupNames), mailaddr.LocalPart(address))
}

// isPersonal reports whether an address may have been one person's before the change.
func (r *cautionReview) isPersonal(address string) bool {
	hop := r.permanentHop(address)
	if hasGroupName(address) {
		return slices.Contains(hop.Next, hop.Address) // The alias keeps a copy for a mailbox of that name.
	}
	if !hop.HasOwnAlias() {
		// The alias is only temporary. It is a list that expires, or the forward of somebody who is away or has left.
		temporary := r.hop(r.before.Current, address)
		return hop.Mailbox != route.MailboxAbsent || len(temporary.Next) == 1
	}

	// An alias with one recipient is another name for that recipient.
	if way := r.soleWay(address); len(way) > 0 {
		hop = r.permanentHop(way[len(way)-1])
	}
	return isMailbox(hop) || len(hop.Next) <= 1 || r.leadsToOwner(address, hop.Next) || r.leadsToOwner(hop.Address, hop.Next)
}

// leadsToOwner reports whether several recipients are the person after whom an address is named, and their forwards. An example is
// "anna.berg@ ab@store.example, anna@private.example".
func (r *cautionReview) leadsToOwner(address string, recipients []string) bool {
	if hasGroupName(address) {
		return false
	}
	hasSameUser := func(recipient string) bool { return mailaddr.LocalPart(recipient) == mailaddr.LocalPart(address) }
	if slices.ContainsFunc(recipients, hasSameUser) {
		return true
	}
	hosted := slices.DeleteFunc(slices.Clone(recipients), func(recipient string) bool {
		return !r.hosts(r.before.Permanent, mailaddr.Domain(recipient))
	})
	if len(hosted) == 0 {
		return slices.ContainsFunc(recipients, func(recipient string) bool { return isSameName(address, recipient) })
	}
	return len(hosted) == 1 && isSameName(address, hosted[0])
}

// isSameName reports whether an address is a spelling of the name in another one, or one has the initials of the other.
func isSameName(address, other string) bool {
	isInitials := mailaddr.LocalPart(other) == initialsOf(address) || mailaddr.LocalPart(address) == initialsOf(other)
	return isInitials || isSpellingOf(address, other)
}
