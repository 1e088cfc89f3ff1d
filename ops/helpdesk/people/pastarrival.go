package people

// This file recognizes a new person in the history. When Kim arrives, the change has entries like these:
//
//	mailboxes  kim@    no entry         -> OK          her mailbox, or else an alias that leads to it
//	transport  kim@    error:5.1.1 ...  -> no entry    the address was closed, and is reopened
//	virtual    k@      no entry         -> kim@        another address
//	virtual    sales@  ann@             -> ann@, kim@  she joins a list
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
	var opened []string
	for _, entry := range c.Entries {
		if entry.addsMailbox() || entry.reopensAddress() || entry.newSoleRecipient() != "" {
			opened = append(opened, entry.Key)
		}
	}
	opened = distinct(opened)

	var aliases []string
	for _, entry := range c.Entries {
		if _, isOpened := slices.BinarySearch(opened, entry.newSoleRecipient()); isOpened {
			aliases = append(aliases, entry.Key)
		}
	}
	aliases = distinct(aliases)
	primary := without(opened, aliases)
	if len(primary) != 1 || !isUserAddress(primary[0]) || hasGroupName(primary[0]) {
		return nil
	}
	arrival := &PastArrival{Address: primary[0], Aliases: aliases}
	if !c.showsPersonArriving(arrival.Address) || !c.onlyWelcomes(arrival) {
		return nil
	}
	return arrival
}

// showsPersonArriving reports whether a new address is a person's. An alias within its own domain is rather another name for somebody,
// unless it also joins a list.
func (c PastChange) showsPersonArriving(address string) bool {
	return slices.ContainsFunc(c.Entries, func(entry ChangedEntry) bool {
		if entry.Key != address {
			return entry.gainsOnly(address)
		}
		mailbox := entry.newSoleRecipient()
		isElsewhere := isUserAddress(mailbox) && mailaddr.Domain(mailbox) != mailaddr.Domain(address)
		return isElsewhere || entry.addsMailbox() || entry.reopensAddress()
	})
}

// onlyWelcomes reports whether the arrival explains every entry, and none of them takes an address out of use.
func (c PastChange) onlyWelcomes(arrival *PastArrival) bool {
	users := map[string]bool{baseUser(arrival.Address): true}
	for _, alias := range arrival.Aliases {
		users[baseUser(alias)] = true
	}
	for _, entry := range c.Entries {
		isExplained := users[baseUser(entry.Key)] || entry.gainsOnly(arrival.Address)
		losesRecipient := entry.isAlias() && len(without(entry.removedRecipients(), []string{entry.Key})) > 0
		if !isExplained || losesRecipient || entry.deletesMailbox() || entry.closesAddress() {
			return false
		}
	}
	return true
}

// reopensAddress reports whether the change deletes a value with which a departure has closed an address.
func (e ChangedEntry) reopensAddress() bool {
	return e.After.Permanent.Value == nil && ClosesAddress(e.Uses, e.Before.Permanent.Value)
}

// newSoleRecipient returns the recipient of a new permanent alias that leads to one other address, or "".
func (e ChangedEntry) newSoleRecipient() string {
	recipients := recipientsOf(e.After.Permanent)
	if !e.isAlias() || e.leadsElsewhere(e.Before.Permanent) || !e.leadsElsewhere(e.After.Permanent) || len(recipients) != 1 {
		return ""
	}
	return recipients[0]
}

// gainsOnly reports whether the entry is an existing list whose only new member is an address.
func (e ChangedEntry) gainsOnly(address string) bool {
	before := distinct(allRecipientsOf(e.Before))
	gained := without(distinct(allRecipientsOf(e.After)), before)
	return e.isAlias() && len(before) > 0 && slices.Equal(gained, []string{address})
}
