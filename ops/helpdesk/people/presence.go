package people

// Postfix has no record of who has left. An address that reaches nobody may be that of a former colleague, or a typing error, and the
// tasks of a help desk must treat the two differently. This file tells them apart by what a departure leaves behind.

import (
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/route"
)

// isLive reports whether an address is somebody's in a version of the tables, and its mail reaches a recipient. A catch-all does not make
// it somebody's. If the tables do not tell, as for a foreign domain or a hidden table, the address counts as live.
func (d *Directory) isLive(version Version, address string) bool {
	if d.Tracer == nil || !d.isGranted(address) || d.Classify(mailaddr.Domain(address)) == domains.Foreign {
		return true
	}
	var isLive bool
	d.Batch(func() {
		hop := d.hop(version, address)
		switch {
		case hop.Mailbox == route.MailboxUnknown:
			isLive = true
		case hop.Mailbox == route.MailboxAbsent && !d.isInUse(version, hop):
			isLive = false
		default:
			isLive = len(recipientsForLocalSender(d.Tracer(version), address)) > 0
		}
	})
	return isLive
}

// HasLeft reports whether an address has been somebody's, and has ended. Its mail may still be forwarded to a successor.
func (d *Directory) HasLeft(address string) bool {
	address = d.behindAliasDomains(address)
	if d.hasDepartureForward(address) {
		return true
	}
	return !d.isLive(permanentVersion, address) && (d.isClosed(address) || d.hasLostEntry(address))
}

func (d *Directory) hasDepartureForward(address string) bool {
	return slices.ContainsFunc(d.entriesOf(d.ListTables, address), func(alias Entry) bool { return d.departedPersonOf(alias) != "" })
}

// isClosed reports whether an address has one of the entries with which a departure rejects mail; see refusals.go.
func (d *Directory) isClosed(address string) bool {
	return slices.ContainsFunc(d.entriesOf(d.rejectionTables(), address), func(entry Entry) bool {
		return ClosesAddress(d.Uses[entry.Table], entry.Permanent.Value)
	})
}

// hasLostEntry reports whether the history shows a mailbox or a permanent alias of an address that no longer exists.
func (d *Directory) hasLostEntry(address string) bool {
	isPermanent := func(item dict.Item) bool { return item.Permanent.Value != nil }
	for _, table := range distinct(d.RecipientTables(), d.ListTables) {
		isGone := !isPermanent(d.Item(table, []byte(address)))
		if isGone && slices.ContainsFunc(d.EarlierItems(api.Place{Table: table, Key: address}), isPermanent) {
			return true
		}
	}
	return false
}

// isUnknown reports whether it is certain that the site has no trace of a person: no mailbox, no entry that names them, and no departure.
func (d *Directory) isUnknown(person Person) bool {
	if d.Tracer == nil || person.IsInUse || d.permanentHop(person.Address).Mailbox != route.MailboxAbsent {
		return false
	}
	entries := slices.Concat(person.Forwards, person.Aliases, person.Colleagues, person.Lists, person.StandsIn, person.Copies,
		person.Undecided, d.entriesOf(d.AllTables(), person.Address))
	return len(entries) == 0 && len(person.Outside) == 0 && !d.HasLeft(person.Address)
}

func errUnknownAddress(address string) error {
	return api.Errorf(api.NotFound, "there is no mailbox or alias %s; check its spelling", address)
}
