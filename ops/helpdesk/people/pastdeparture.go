package people

// This file recognizes a departure in the history. When Carol leaves, and Tom gets her mail until May, the change has entries like these:
//
//	mailboxes  carol@   OK            -> no entry         the mailbox is deleted
//	transport  carol@   no entry      -> error:5.1.1 ...  the address is closed; see refusals.go
//	virtual    carol@   no entry      -> tom@ until May   the address is forwarded
//	virtual    jobs@    carol@        -> tom@ until May   an alias ends with her
//	virtual    sales@   ann@, carol@  -> ann@             she is removed from a list
//
// The steps are:
//
//  1. Find the addresses that the change retires (pastretirement.go): carol@ and jobs@.
//  2. Set aside those that were only aliases of another retired address, as jobs@ was. Exactly one must remain, and it is the person.
//  3. Look for evidence that a person has left, such as a deleted mailbox.
//  4. Check that the change has no unrelated entry.

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// A PastDeparture is what the history shows of a departure.
type PastDeparture struct {
	Address string

	// Aliases are the other addresses that have stopped leading to the person. They are sorted.
	Aliases []string

	// Forward is the temporary alias to the successor. It is the zero Item if the visible entries have none.
	Forward dict.Item

	// MovedTo is the address that senders are told. It may be empty.
	MovedTo string
}

// Departure returns the departure that the change shows, or nil. Any form could have written a single entry, so that shows one only by
// its note.
func (c PastChange) Departure() *PastDeparture {
	hasNote := slices.ContainsFunc(c.Entries, func(entry ChangedEntry) bool { return startsDepartureForward(entry.Before, entry.After) })
	if len(c.Entries) < 2 && !hasNote || slices.ContainsFunc(c.Entries, ChangedEntry.addsMailbox) {
		return nil
	}
	retired := findRetirements(c.Entries)
	primary := retired.primaryAddresses()
	if len(primary) != 1 || !isUserAddress(primary[0]) {
		return nil
	}
	person := primary[0]
	addresses := slices.Sorted(maps.Keys(retired))
	if !c.showsPersonLeaving(person, retired) || !c.concernsOnly(addresses) {
		return nil
	}
	return &PastDeparture{
		Address: person,
		Aliases: without(addresses, primary),
		Forward: retired[person].forward,
		MovedTo: retired[person].movedTo,
	}
}

// showsPersonLeaving reports whether the change has evidence that a retired address was a person's, and that this person has left.
// Deleted aliases are no evidence, and neither is a temporary forward by itself, which may be for a holiday.
func (c PastChange) showsPersonLeaving(address string, retired retirements) bool {
	person := retired[address]
	if person.hadMailbox {
		return true
	}
	if len(person.oldRecipients) == 1 && c.mayBeRoleAlias(address, person.oldRecipients[0]) {
		return false
	}
	isMoreThanHoliday := person.forward.IsTemporary() && (len(person.oldRecipients) > 0 || len(retired) > 1)
	return person.isClosed || isMoreThanHoliday || c.removesFromList(address, retired)
}

// mayBeRoleAlias reports whether an alias with one recipient may stand for a role, as jobs@ does, instead of a person. If Carol's mailbox
// is in LDAP or in a hidden table, her departure shows only that jobs@ is retired, and must not be reported as that of jobs@.
func (c PastChange) mayBeRoleAlias(alias, recipient string) bool {
	if mailaddr.LocalPart(recipient) == mailaddr.LocalPart(alias) {
		return false // ann@example.com -> ann@store.example is Ann's own address.
	}
	isColleague := !isUserAddress(recipient) || mailaddr.Domain(recipient) == mailaddr.Domain(alias)
	return isColleague || c.MayBeIncomplete
}

// removesFromList reports whether the change takes an address out of somebody else's alias that stays in use, such as sales@.
func (c PastChange) removesFromList(address string, retired retirements) bool {
	isPerson := func(other string) bool { return baseUser(other) == baseUser(address) }
	for _, entry := range c.Entries {
		isList := entry.isAlias() && !retired.contains(entry.Key) && !isPerson(entry.Key)
		if isList && slices.ContainsFunc(entry.removedRecipients(), isPerson) {
			return true
		}
	}
	return false
}
