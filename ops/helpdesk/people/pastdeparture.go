package people

// This file recognizes a departure in the history. When Carol leaves, and Tom gets her mail until May, the change has entries like these:
//
//	mailboxes  carol@   OK            -> no entry         the mailbox is deleted
//	transport  carol@   no entry      -> error:5.1.1 ...  the address is closed; see refusals.go
//	virtual    carol@   no entry      -> tom@ until May   the address is forwarded
//	virtual    jobs@    carol@        -> tom@ until May   an alias ends with her
//	virtual    sales@   ann@, carol@  -> ann@             she is removed from a list
//
// Two addresses end here, carol@ and jobs@. The person is carol@, because jobs@ has only led to another ending address.

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/postfix/catalog"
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

// An ending is what a change has done to one address that it ends.
type ending struct {
	hadMailbox bool
	ledTo      []string  // the recipients of the permanent alias that it has lost
	isClosed   bool      // see ClosesAddress
	movedTo    string    // the new address in the entry that closes it
	forward    dict.Item // the temporary alias that it has got
}

// Departure returns the departure that the change shows, or nil. A single entry shows none, because any form could have written it.
func (c PastChange) Departure() *PastDeparture {
	if len(c.Entries) < 2 || slices.ContainsFunc(c.Entries, ChangedEntry.addsMailbox) {
		return nil
	}
	endings := c.endings()
	roots := rootsOf(endings)
	if len(roots) != 1 || !isUserAddress(roots[0]) {
		return nil
	}
	person := roots[0]
	addresses := slices.Sorted(maps.Keys(endings))
	if !c.showsPersonLeaving(person, endings) || !c.isOnlyAbout(addresses) {
		return nil
	}
	return &PastDeparture{
		Address: person,
		Aliases: without(addresses, roots),
		Forward: endings[person].forward,
		MovedTo: endings[person].movedTo,
	}
}

// endings returns the addresses that the change ends. It includes keys without a domain, such as local aliases.
func (c PastChange) endings() map[string]ending {
	endings := map[string]ending{}
	for _, entry := range c.Entries {
		found := endings[entry.Key]
		switch {
		case entry.deletesMailbox():
			found.hadMailbox = true
		case entry.closesAddress():
			found.isClosed = true
			found.movedTo = entry.newAddressInReply()
		case entry.startsLastForward():
			found.forward = entry.After
			found.ledTo = append(found.ledTo, recipientsOf(entry.Before.Permanent)...)
		case entry.endsPermanentAlias():
			found.ledTo = append(found.ledTo, recipientsOf(entry.Before.Permanent)...)
		default:
			continue
		}
		endings[entry.Key] = found
	}
	return endings
}

func (e ChangedEntry) closesAddress() bool {
	isNew := !bytes.Equal(e.Before.Permanent.Value, e.After.Permanent.Value)
	return isNew && ClosesAddress(e.Uses, e.After.Permanent.Value)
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

// startsLastForward reports whether an alias gets a temporary value, after which it leads nowhere else.
func (e ChangedEntry) startsLastForward() bool {
	if !e.isAlias() || !e.leadsElsewhere(e.After.Temporary) || e.leadsElsewhere(e.After.Permanent) {
		return false
	}
	// A colleague's holiday forward keeps its expiry when it passes from the person to the successor.
	return !e.Before.Expires.Equal(e.After.Expires) || e.endsPermanentAlias()
}

// endsPermanentAlias reports whether a permanent alias is deleted, or replaced with one to itself, which only hides a catch-all.
func (e ChangedEntry) endsPermanentAlias() bool {
	isChanged := !bytes.Equal(e.Before.Permanent.Value, e.After.Permanent.Value)
	return e.isAlias() && e.Before.Permanent.Value != nil && isChanged && !e.leadsElsewhere(e.After.Permanent)
}

func (e ChangedEntry) leadsElsewhere(list dict.Layer) bool {
	return list.Value != nil && string(list.Value) != e.Key
}

// rootsOf returns the ending addresses that have not merely led to other ending addresses. A departure has exactly one.
func rootsOf(endings map[string]ending) []string {
	isEndingUser := map[string]bool{}
	isLocalPart := map[string]bool{}
	for address := range endings {
		isEndingUser[baseUser(address)] = true
		if isUserAddress(address) {
			isLocalPart[mailaddr.LocalPart(address)] = true
		}
	}
	var roots []string
	for address, found := range endings {
		// Postfix finds the alias of a full address under its local part too, so the two keys count as one.
		if isLocalPart[address] {
			continue
		}
		ledTo := slices.Concat(found.ledTo, endings[mailaddr.LocalPart(address)].ledTo)
		survives := func(recipient string) bool {
			if baseUser(recipient) != baseUser(address) {
				return !isEndingUser[baseUser(recipient)]
			}
			// For ann@example.com, the recipient ann@store.example is her mailbox, and no other spelling of an ending address.
			_, ends := endings[recipient]
			return recipient == address || !ends
		}
		if len(ledTo) == 0 || slices.ContainsFunc(ledTo, survives) {
			roots = append(roots, address)
		}
	}
	return roots
}

// showsPersonLeaving reports whether the change does more to an address than a holiday forward or the deletion of aliases would.
func (c PastChange) showsPersonLeaving(address string, endings map[string]ending) bool {
	found := endings[address]
	switch {
	case found.hadMailbox:
		return true
	case len(found.ledTo) == 1 && c.mayBeSomebodyElse(found.ledTo[0], address):
		return false
	case found.isClosed:
		return true
	case found.forward.IsTemporary() && (len(found.ledTo) > 0 || len(endings) > 1):
		return true
	default:
		return c.removesFromList(address, endings)
	}
}

// removesFromList reports whether the change takes an address out of somebody else's alias that does not end.
func (c PastChange) removesFromList(address string, endings map[string]ending) bool {
	isPerson := func(spelling string) bool { return baseUser(spelling) == baseUser(address) }
	for _, entry := range c.Entries {
		_, ends := endings[entry.Key]
		if !ends && entry.isAlias() && !isPerson(entry.Key) && slices.ContainsFunc(entry.removedRecipients(), isPerson) {
			return true
		}
	}
	return false
}

// mayBeSomebodyElse reports whether the only recipient of an ending alias may be the one who has left. If Carol's mailbox is in LDAP or in
// a hidden table, her departure shows only that jobs@ ends, and jobs@ is not a person.
func (c PastChange) mayBeSomebodyElse(recipient, alias string) bool {
	if mailaddr.LocalPart(recipient) == mailaddr.LocalPart(alias) {
		return false
	}
	return c.MayBeIncomplete || !isUserAddress(recipient) || mailaddr.Domain(recipient) == mailaddr.Domain(alias)
}
