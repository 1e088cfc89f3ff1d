package people

// The history stores only changed entries, but the console wants to say "New person: kim@". This file recognizes such a change:
//
//	table      key     before              after
//	mailboxes  kim@    no entry         -> OK          her mailbox, or else an alias that leads to it
//	transport  kim@    error:5.1.1 ...  -> no entry    a departure had closed the address, and it is reopened
//	virtual    k@      no entry         -> kim@        another address
//	virtual    sales@  ann@             -> ann@, kim@  she joins a list
//
// The steps are:
//
//  1. Find the new addresses: kim@ and k@.
//  2. Set aside the aliases of another new address: k@. Exactly one address must remain, so an import of two people is no arrival.
//  3. Look for evidence that the address is a new person's.
//  4. Check that the change does nothing else.
//
// If her mailbox is outside postraft and needs no entry, the change looks like any other new alias or member, and is not recognized.

import (
	"slices"

	"postraft/dict/mailaddr"
)

// A PastArrival is what the history shows of a new person.
type PastArrival struct {
	Address string
	Aliases []string // the other new addresses, sorted
}

// Arrival returns the arrival that the change shows, or nil.
func (c PastChange) Arrival() *PastArrival {
	newAddresses := findNewAddresses(c.Entries)
	aliases := findNewAliasesOf(newAddresses, c.Entries)
	mainAddresses := without(newAddresses, aliases)
	if len(mainAddresses) != 1 {
		return nil
	}
	address := mainAddresses[0]
	if !isUserAddress(address) || hasGroupName(address) {
		return nil // Neither @example.com nor sales@ is a person.
	}

	hasEvidence := slices.ContainsFunc(c.Entries, func(entry ChangedEntry) bool { return entry.showsNewPerson(address) })
	if !hasEvidence {
		return nil
	}
	arrival := &PastArrival{Address: address, Aliases: aliases}
	if !arrival.explainsAll(c.Entries) || slices.ContainsFunc(c.Entries, ChangedEntry.stopsMail) {
		return nil
	}
	return arrival
}

// findNewAddresses returns the addresses that get a mailbox, are reopened, or become an alias of one other address. They are sorted.
func findNewAddresses(entries []ChangedEntry) []string {
	var addresses []string
	for _, entry := range entries {
		if entry.addsMailbox() || entry.reopensAddress() || entry.newAliasTarget() != "" {
			addresses = append(addresses, entry.Key)
		}
	}
	return distinct(addresses)
}

// findNewAliasesOf returns the keys of the new aliases that lead to one of the targets. They are sorted.
func findNewAliasesOf(targets []string, entries []ChangedEntry) []string {
	isTarget := setOf(targets)
	var aliases []string
	for _, entry := range entries {
		if isTarget[entry.newAliasTarget()] {
			aliases = append(aliases, entry.Key)
		}
	}
	return distinct(aliases)
}

// explainsAll reports whether each entry is for an address of the new person, or adds the person to a list. Only the user names are
// compared, so that the entries for kim and kim+news@ count as Kim's.
func (a *PastArrival) explainsAll(entries []ChangedEntry) bool {
	isOwnUser := map[string]bool{baseUser(a.Address): true}
	for _, alias := range a.Aliases {
		isOwnUser[baseUser(alias)] = true
	}
	for _, entry := range entries {
		if !isOwnUser[baseUser(entry.Key)] && !entry.addsOnlyMember(a.Address) {
			return false
		}
	}
	return true
}

// showsNewPerson reports whether the entry is evidence that a new address belongs to a new person. The alias "kim@ kim@provider.example"
// is evidence. The alias "kim@ ann@", within one domain, is not, because it is probably another name for Ann.
func (e ChangedEntry) showsNewPerson(address string) bool {
	if e.Key != address {
		return e.addsOnlyMember(address)
	}
	target := e.newAliasTarget()
	leadsToOtherDomain := isUserAddress(target) && mailaddr.Domain(target) != mailaddr.Domain(address)
	return leadsToOtherDomain || e.addsMailbox() || e.reopensAddress()
}

// stopsMail reports whether the entry deletes a mailbox, closes an address, or removes a recipient. An arrival never does.
func (e ChangedEntry) stopsMail() bool {
	if e.deletesMailbox() || e.closesAddress() {
		return true
	}
	// A closed address may have had an alias to itself, which an arrival replaces.
	isOtherAddress := func(recipient string) bool { return recipient != e.Key }
	return e.isAlias() && slices.ContainsFunc(e.removedRecipients(), isOtherAddress)
}

// reopensAddress reports whether the entry loses a value with which a departure has closed the address, such as "error:5.1.1 ...".
func (e ChangedEntry) reopensAddress() bool {
	return e.After.Permanent.Value == nil && ClosesAddress(e.Uses, e.Before.Permanent.Value)
}

// newAliasTarget returns kim@ if the entry is the new permanent alias "k@ kim@". It returns "" if the entry is no alias, if it led to
// another address before, or if it does not lead to exactly one other address now.
func (e ChangedEntry) newAliasTarget() string {
	if !e.isAlias() {
		return ""
	}
	isNew := !e.leadsElsewhere(e.Before.Permanent) && e.leadsElsewhere(e.After.Permanent)
	recipients := recipientsOf(e.After.Permanent)
	if !isNew || len(recipients) != 1 {
		return ""
	}
	return recipients[0]
}

// addsOnlyMember reports whether the entry is an existing list that gains an address as a member, and nobody else.
func (e ChangedEntry) addsOnlyMember(address string) bool {
	oldMembers := distinct(allRecipientsOf(e.Before))
	addedMembers := without(distinct(allRecipientsOf(e.After)), oldMembers)
	return e.isAlias() && len(oldMembers) > 0 && slices.Equal(addedMembers, []string{address})
}
