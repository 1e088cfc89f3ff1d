package people

import "slices"

// A text search proposes entries that may concern a person (find.go). This file decides how each of them does, because a departure and a
// change of name treat each relation differently. For Carol, the relations are:
//
//	key      recipients         relation
//	carol@   carol@, phone@     ownForward
//	jobs@    carol@             ownAlias
//	@shop    carol@             soleRecipient, because a catch-all is not one address
//	boss@    carol@             colleagueForward, because boss@ has a mailbox
//	sales@   ann@, carol@       listMember
//	ann@     carol@ until May   standIn

// A relation says how an entry concerns a person.
type relation int

const (
	unrelated        relation = iota
	ownForward                // forwards the mail for one of the person's addresses
	ownAlias                  // defines a further address of the person
	soleRecipient             // leads only to the person, but its key is not theirs
	colleagueForward          // leads only to the person, but its key has a mailbox
	listMember                // has the person among other recipients
	standIn                   // has the person only in its temporary value
	blindCopy                 // copies the person's mail, or copies mail to the person
	undecided                 // the readable tables do not tell
)

// addEntry adds an entry to the group of a person that corresponds to its relation.
func (d *Directory) addEntry(person *Person, entry Entry) {
	address := d.addressOf(entry.Place)
	found := d.relationOf(person, entry, address)
	switch found {
	case ownForward:
		person.Forwards = append(person.Forwards, entry)
	case ownAlias:
		person.Aliases = append(person.Aliases, entry)
		person.addresses = append(person.addresses, address)
	case soleRecipient:
		person.Aliases = append(person.Aliases, entry)
	case colleagueForward:
		person.Colleagues = append(person.Colleagues, entry)
	case listMember:
		person.Lists = append(person.Lists, entry)
	case standIn:
		person.StandsIn = append(person.StandsIn, entry)
	case blindCopy:
		person.Copies = append(person.Copies, entry)
	}

	// A list can name the person for certain, and also have a recipient whose owner is unknown.
	hasDoubtfulRecipient := !person.has(address) && slices.ContainsFunc(allRecipientsOf(entry.Item), person.mayHave)
	if found == undecided || hasDoubtfulRecipient {
		person.Undecided = append(person.Undecided, entry)
	}
}

// relationOf returns the closest relation between a person and an entry. address is what the key of the entry stands for.
func (d *Directory) relationOf(person *Person, entry Entry, address string) relation {
	if slices.Contains(d.bccTables(), entry.Table) {
		if person.has(address) || slices.ContainsFunc(allRecipientsOf(entry.Item), person.has) {
			return blindCopy
		}
		return unrelated
	}

	permanent := recipientsOf(entry.Permanent)
	switch {
	case person.has(address) && person.owners.ownsDirectly(address):
		return ownForward
	case person.owners.isAloneIn(permanent):
		return relationOfSoleRecipient(person, entry, address)
	case slices.ContainsFunc(permanent, person.has):
		return listMember
	case slices.ContainsFunc(recipientsOf(entry.Temporary), person.has):
		return standIn
	case person.has(address):
		// Another table makes jobs@ Carol's address, and this entry forwards it to somebody else.
		return ownForward
	case person.has(d.withoutExtension(address)):
		// carol+news@ leads elsewhere. It may be Carol's, but with the delimiter "-", her colleague carol-ann@ looks just the same.
		return undecided
	default:
		return unrelated
	}
}

// relationOfSoleRecipient is relationOf for an alias that leads to nobody but the person.
func relationOfSoleRecipient(person *Person, alias Entry, address string) relation {
	// A catch-all, and an alias that passes to a successor, are not addresses to close. They must keep their place in lists.
	if isDomainWide(alias.Key) || person.owners.handedOver[alias.Key] {
		return soleRecipient
	}
	switch person.owners.ownerOf(address) {
	case thePerson:
		return ownAlias
	case somebodyElse:
		return colleagueForward
	default:
		return undecided
	}
}
