package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
)

// This file recognizes and deletes the entries that close an address when its owner leaves. A Departure may write four:
//
//	relocated_maps       ann@example.com   ann@elsewhere.example
//	transport_maps       ann@example.com   error:5.1.1 User unknown
//	virtual_alias_maps   ann@example.com   ann@example.com           (so that no catch-all takes the mail)
//	an access table      ann@example.com   550 5.1.1 User unknown    (so that the alias to itself lets no mail in)
//
// A postmaster can also block an address in transport_maps, for example after abuse. A new person may get a closed address, but must not
// lift a block in passing. The value of the transport tells the two apart.

// The values that a Departure writes to transport_maps and to an access table. They are stored, so they must not change.
const (
	unknownUserTransport = "error:5.1.1 User unknown"
	movedUserTransport   = "error:5.1.6 User has moved to " // followed by the new address
	unknownUserRule      = "550 5.1.1 User unknown"
	movedUserRule        = "550 5.1.6 User has moved to "
)

func isRuleOfDeparture(action []byte) bool {
	return string(action) == unknownUserRule || strings.HasPrefix(string(action), movedUserRule)
}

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
		isClosingTransport := use.Parameter == domains.TransportMaps && isLeftByDeparture(value)
		return use.Parameter == domains.RelocatedMaps || isClosingTransport || isRecipientAccess(use) && isRuleOfDeparture(value)
	})
}

// MayCloseAddresses reports whether a Departure may close an address in a table with this use.
func MayCloseAddresses(use catalog.Use) bool {
	return use.Parameter == domains.RelocatedMaps || use.Parameter == domains.TransportMaps || isRecipientAccess(use)
}

// rejectionTables returns the tables in which a Departure may reject the mail for an address: relocated, transport and access tables.
func (d *Directory) rejectionTables() []string {
	return d.tablesWhere(MayCloseAddresses)
}

// rulesOfDeparture returns the access rules with which a Departure has closed an address.
func (d *Directory) rulesOfDeparture(address string) []Entry {
	rules := d.entriesOf(d.tablesWhere(isRecipientAccess), address)
	return slices.DeleteFunc(rules, func(rule Entry) bool { return !isRuleOfDeparture(rule.Permanent.Value) })
}

// ClosedMailboxes returns the entries that close an address although it has a mailbox.
func (d *Directory) ClosedMailboxes() []api.Place {
	var closing []api.Place
	for _, table := range d.rejectionTables() {
		for key, value := range d.Entries(table) {
			if ClosesAddress(d.Uses[table], value) && isUserAddress(string(key)) {
				closing = append(closing, api.Place{Table: table, Key: string(key)})
			}
		}
	}
	var withMailbox []api.Place
	d.Batch(func() {
		withMailbox = nil // Batch repeats this function until all lookups have real answers. Only the last call counts.
		for _, at := range closing {
			if hop := d.permanentHop(at.Key); hop.Address == at.Key && hop.Mailbox == route.MailboxListed {
				withMailbox = append(withMailbox, at)
			}
		}
	})
	return withMailbox
}

// deleteRefusals plans the deletion of the entries with which a Departure has closed an address. It fails if the address is blocked.
func (p *planner) deleteRefusals(address string) error {
	refusals, err := p.refusalsOf(address)
	if err != nil {
		return err
	}
	for _, entry := range refusals {
		p.set(entry.Place, dict.Item{})
	}

	wasClosed := len(refusals) > 0
	if wasClosed {
		p.remark("The address " + address + " was closed, and may still get mail for its previous owner.")
	}
	// A working mailbox may need its alias to itself; see keepOwnMail. Any other address has it from a departure.
	if wasClosed || p.permanentHop(address).Mailbox == route.MailboxAbsent {
		p.deleteSelfAliases(address)
	}
	return nil
}

// refusalsOf returns the relocations, error transports and access rules that close an address. It fails if the address is blocked.
func (p *planner) refusalsOf(address string) ([]Entry, error) {
	refusals := p.entriesOf(p.Tables[domains.RelocatedMaps], address)
	for _, entry := range p.entriesOf(p.Tables[domains.TransportMaps], address) {
		if isDeliberateBlock(entry.Permanent.Value) || isDeliberateBlock(entry.Temporary.Value) {
			return nil, api.Errorf(api.Refused, "the address %s is blocked in table %s; delete that entry first if it no longer applies",
				address, entry.Table)
		}
		if isLeftByDeparture(entry.Permanent.Value) {
			refusals = append(refusals, entry)
		}
	}
	return append(refusals, p.rulesOfDeparture(address)...), nil
}

// deleteSelfAliases plans the deletion of the permanent aliases from an address to itself. It skips the tables that the caller cannot
// change, where such an alias is that of a mail panel.
func (p *planner) deleteSelfAliases(address string) {
	for _, alias := range p.entriesOf(p.ListTables, address) {
		if string(alias.Permanent.Value) == address && p.Writable(alias.Table) {
			p.set(alias.Place, alias.WithPermanent(nil))
		}
	}
}
