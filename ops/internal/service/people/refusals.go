package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/service/domains"
	"postraft/ops/route"
)

// An address can be rejected because its owner has left, or because a postmaster has blocked it, for example after abuse. A new person may
// get an address of the first kind, but must not lift a block in passing. The value of the transport tells the two apart.

// The values that a Departure writes to transport_maps. They are stored, so they must not change.
const (
	unknownUserTransport = "error:5.1.1 User unknown"
	movedUserTransport   = "error:5.1.6 User has moved to " // followed by the new address
)

func isLeftByDeparture(transport []byte) bool {
	return string(transport) == unknownUserTransport || strings.HasPrefix(string(transport), movedUserTransport)
}

func isDeliberateBlock(transport []byte) bool {
	name, _, _ := strings.Cut(string(transport), ":")
	stopsMail := name == "error" || name == "retry" || name == "discard"
	return stopsMail && !isLeftByDeparture(transport)
}

// ClosesAddress reports whether a value is one with which a Departure closes an address, in a table with some uses.
func ClosesAddress(uses []catalog.Use, value []byte) bool {
	return value != nil && slices.ContainsFunc(uses, func(use catalog.Use) bool {
		return use.Parameter == domains.RelocatedMaps || use.Parameter == domains.TransportMaps && isLeftByDeparture(value)
	})
}

// ClosedMailboxes returns the entries that close an address although it has a mailbox.
func (d *Directory) ClosedMailboxes() []api.Place {
	var closing []api.Place
	for _, table := range d.tablesUsedAs(domains.TransportMaps, domains.RelocatedMaps) {
		for key, value := range d.Entries(table) {
			if ClosesAddress(d.Uses[table], value) && isUserAddress(string(key)) {
				closing = append(closing, api.Place{Table: table, Key: string(key)})
			}
		}
	}
	var withMailbox []api.Place
	d.Batch(func() {
		withMailbox = nil
		for _, at := range closing {
			if hop := d.permanentHop(at.Key); hop.Address == at.Key && hop.Mailbox == route.MailboxListed {
				withMailbox = append(withMailbox, at)
			}
		}
	})
	return withMailbox
}

// deleteRefusals deletes the entries with which a Departure rejects an address: a relocation, an error transport, and an alias to itself.
// It fails if the address is blocked deliberately.
func (p *planner) deleteRefusals(address string) error {
	refusals := p.entriesOf(p.Tables[domains.RelocatedMaps], address)
	for _, entry := range p.entriesOf(p.Tables[domains.TransportMaps], address) {
		if isDeliberateBlock(entry.Permanent.Value) || isDeliberateBlock(entry.Temporary.Value) {
			return api.Errorf(api.Refused, "the address %s is blocked in table %s; delete that entry first if it no longer applies",
				address, entry.Table)
		}
		if isLeftByDeparture(entry.Permanent.Value) {
			refusals = append(refusals, entry)
		}
	}
	for _, entry := range refusals {
		p.set(entry.Place, dict.Item{})
	}

	if len(refusals) > 0 {
		p.remark("The address " + address + " was closed, and may still get mail for its previous owner.")
	} else if p.permanentHop(address).Mailbox != route.MailboxAbsent {
		return nil // A working mailbox may need its alias to itself; see keepOwnMail.
	}
	for _, alias := range p.entriesOf(p.ListTables, address) {
		// An alias that the caller cannot change is not a departure's, but that of a mail panel.
		if string(alias.Permanent.Value) == address && p.Writable(alias.Table) {
			p.set(alias.Place, alias.WithPermanent(nil))
		}
	}
	return nil
}
