package people

// A departure retires the person's address and her aliases, but the history does not say which is which. This file finds the addresses
// that a change retires, and tells them apart by where they used to lead. An address is retired in any of these ways:
//
//	mailboxes  carol@  OK        -> no entry         its mailbox is deleted
//	transport  carol@  no entry  -> error:5.1.1 ...  it is closed, so that Postfix rejects its mail
//	virtual    carol@  no entry  -> tom@ until May   it has nothing but a temporary forward
//	virtual    jobs@   carol@    -> no entry         its alias is deleted
//
// Here jobs@ led only to another retired address, so it was an alias, and carol@ is the primary address.

import (
	"bytes"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/postfix/catalog"
)

// A retirement is what a change has done to one address that it takes out of use.
type retirement struct {
	hadMailbox    bool
	oldRecipients []string  // of its permanent alias before the change
	isClosed      bool      // a new entry makes Postfix reject its mail
	movedTo       string    // the new address in that rejection, or ""
	forward       dict.Item // its new temporary alias, or the zero Item
}

// retirements has the retirement of each address. It includes keys without a domain, such as local aliases.
type retirements map[string]retirement

func findRetirements(entries []ChangedEntry) retirements {
	retired := retirements{}
	for _, entry := range entries {
		found := retired[entry.Key]
		switch {
		case entry.deletesMailbox():
			found.hadMailbox = true
		case entry.closesAddress():
			found.isClosed = true
			found.movedTo = entry.newAddressInReply()
		case entry.forwardsToSuccessor():
			found.forward = entry.After
			found.oldRecipients = append(found.oldRecipients, recipientsOf(entry.Before.Permanent)...)
		case entry.deletesPermanentAlias():
			found.oldRecipients = append(found.oldRecipients, recipientsOf(entry.Before.Permanent)...)
		default:
			continue
		}
		retired[entry.Key] = found
	}
	return retired
}

func (r retirements) contains(address string) bool {
	_, isRetired := r[address]
	return isRetired
}

// primaryAddresses returns the retired addresses that were more than aliases of other retired addresses, in any order.
func (r retirements) primaryAddresses() []string {
	retiredUsers := map[string]bool{}
	localParts := map[string]bool{}
	for address := range r {
		retiredUsers[baseUser(address)] = true
		if isUserAddress(address) {
			localParts[mailaddr.LocalPart(address)] = true
		}
	}
	var primary []string
	for address := range r {
		// Postfix looks up carol@example.com under the key "carol" too, so that key is no address of its own.
		if !localParts[address] && !r.wasOnlyAlias(address, retiredUsers) {
			primary = append(primary, address)
		}
	}
	return primary
}

// wasOnlyAlias reports whether an address had recipients, and all of them are other retired addresses. retiredUsers has the baseUser of
// each retired address.
func (r retirements) wasOnlyAlias(address string, retiredUsers map[string]bool) bool {
	recipients := slices.Concat(r[address].oldRecipients, r[mailaddr.LocalPart(address)].oldRecipients)
	for _, recipient := range recipients {
		if !r.isOtherRetiredAddress(recipient, address, retiredUsers) {
			return false
		}
	}
	return len(recipients) > 0
}

// isOtherRetiredAddress reports whether the recipient of an alias is retired too, and is not the alias itself.
func (r retirements) isOtherRetiredAddress(recipient, alias string, retiredUsers map[string]bool) bool {
	if baseUser(recipient) == baseUser(alias) {
		// In ann@example.com -> ann@store.example, the recipient may be Ann's mailbox, so only the exact address counts.
		return recipient != alias && r.contains(recipient)
	}
	// In jobs@ -> carol+jobs@, any spelling of Carol's address counts.
	return retiredUsers[baseUser(recipient)]
}

// closesAddress reports whether the entry gets a value with which Postfix rejects the address.
func (e ChangedEntry) closesAddress() bool {
	return e.changesPermanentValue() && ClosesAddress(e.Uses, e.After.Permanent.Value)
}

// newAddressInReply returns the address that an entry which closes an address gives to senders, or "".
func (e ChangedEntry) newAddressInReply() string {
	value := string(e.After.Permanent.Value)
	if slices.ContainsFunc(e.Uses, func(use catalog.Use) bool { return use.Parameter == domains.RelocatedMaps }) {
		return value
	}
	for _, prefix := range []string{movedUserTransport, movedUserRule} {
		address, hasMoved := strings.CutPrefix(value, prefix)
		if hasMoved {
			return address
		}
	}
	return ""
}

// forwardsToSuccessor reports whether an alias gets a temporary forward, and has no permanent recipient to return to when that expires.
func (e ChangedEntry) forwardsToSuccessor() bool {
	if !e.isAlias() || !e.leadsElsewhere(e.After.Temporary) || e.leadsElsewhere(e.After.Permanent) {
		return false
	}
	// If Erin's holiday forward passes from Carol to Tom, it keeps its expiry. That does not retire Erin's address.
	hasNewExpiry := !e.Before.Expires.Equal(e.After.Expires)
	return hasNewExpiry || e.deletesPermanentAlias()
}

// deletesPermanentAlias reports whether a permanent alias is deleted. An alias to itself counts too, because it only hides a catch-all.
func (e ChangedEntry) deletesPermanentAlias() bool {
	hadAlias := e.isAlias() && e.Before.Permanent.Value != nil
	return hadAlias && e.changesPermanentValue() && !e.leadsElsewhere(e.After.Permanent)
}

func (e ChangedEntry) changesPermanentValue() bool {
	return !bytes.Equal(e.Before.Permanent.Value, e.After.Permanent.Value)
}

// leadsElsewhere reports whether a value of the entry exists, and is not the entry's own key.
func (e ChangedEntry) leadsElsewhere(recipients dict.Layer) bool {
	return recipients.Value != nil && string(recipients.Value) != e.Key
}
