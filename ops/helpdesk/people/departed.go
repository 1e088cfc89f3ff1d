package people

// A departure with a successor leaves a temporary forward for each address of the person:
//
//	carol@    tom@ until May    note: Departure of carol@example.com
//	c.lind@   tom@ until May    note: Departure of carol@example.com
//
// To a help desk that is one forward, which must end or be extended as a whole. But the aliases that linked the addresses are gone, and
// another person may have left with the same successor and date. So each forward names its departure in its note. For a forward whose
// note lacks that, the history is consulted.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/route"
)

// departureNote is followed by the main address of the person. It is stored, so it must not change.
const departureNote = "Departure of "

// DepartureForwards are the running forwards that one departure has left.
type DepartureForwards struct {
	Person  string  // the main address; empty if there is no such departure
	Entries []Entry // that of Person comes first, unless it has ended
}

// To returns those entries that forward to the given recipients. Somebody may have passed one address to another successor since.
func (f DepartureForwards) To(recipients []byte) []Entry {
	return slices.DeleteFunc(slices.Clone(f.Entries), func(entry Entry) bool { return !slices.Equal(entry.Temporary.Value, recipients) })
}

// Beside returns the other entries with the same recipients as an alias. It returns nil unless the alias is one of the entries.
func (f DepartureForwards) Beside(alias Entry) []Entry {
	entries := f.To(alias.Temporary.Value)
	position := slices.IndexFunc(entries, func(entry Entry) bool { return entry.Place == alias.Place })
	if position < 0 {
		return nil
	}
	return slices.Delete(entries, position, position+1)
}

// DepartureForwards returns the forwards of the departure that has ended an address, which may be any of the person's.
func (d *Directory) DepartureForwards(address string) DepartureForwards {
	person := address
	for _, alias := range d.entriesOf(d.ListTables, address) {
		if departed := d.departedOwner(alias); departed != "" {
			person = departed
		}
	}

	var entries []Entry
	for _, table := range d.ListTables {
		for _, alias := range d.candidatesOfDeparture(table, person) {
			if d.departedOwner(alias) == person {
				entries = append(entries, alias)
			}
		}
	}
	if len(entries) == 0 {
		return DepartureForwards{}
	}
	if main := slices.IndexFunc(entries, func(entry Entry) bool { return entry.Key == person }); main > 0 {
		entries = slices.Concat(entries[main:main+1], entries[:main], entries[main+1:])
	}
	return DepartureForwards{Person: person, Entries: entries}
}

// candidatesOfDeparture returns the aliases of a table that a note or the history links to a person's departure, sorted by key.
func (d *Directory) candidatesOfDeparture(table, person string) []Entry {
	keys := []string{person}
	for key := range d.Containing(table, departureNote+person) {
		keys = append(keys, string(key))
	}
	if departure := d.PastDeparture(api.Place{Table: table, Key: person}); departure != nil {
		keys = append(keys, departure.Aliases...)
	}
	var candidates []Entry
	for _, key := range distinct(keys) {
		candidates = append(candidates, d.entriesOf([]string{table}, key)...)
	}
	return candidates
}

// departedOwner returns the main address of the person whose departure has left an alias as a forward. It returns "" for any other alias.
func (d *Directory) departedOwner(alias Entry) string {
	// Under a catch-all, a closed address has a permanent alias to itself.
	isInUseAfterwards := alias.Permanent.Value != nil && string(alias.Permanent.Value) != alias.Key
	if !alias.IsTemporary() || isInUseAfterwards {
		return ""
	}
	if person, isNamed := strings.CutPrefix(alias.Temporary.Note, departureNote); isNamed && isParsed(person) {
		return person
	}
	if departure := d.PastDeparture(alias.Place); departure != nil {
		return departure.Address
	}
	return ""
}

// isParsed reports whether a text is an address as ParseAddress returns it.
func isParsed(text string) bool {
	address, err := ParseAddress(text)
	return err == nil && address == text
}

// OtherForwards returns the forwards that must follow when an alias is ended or changed. If that is the forward for the main address of a
// departed person, they are those for the other addresses. Otherwise there are none.
func (d *Directory) OtherForwards(alias Entry) []Entry {
	if d.departedOwner(alias) != alias.Key {
		return nil
	}
	return d.DepartureForwards(alias.Key).Beside(alias)
}

// stillForwarded returns the other addresses that an earlier departure of a person still forwards.
func (d *Directory) stillForwarded(person string) []string {
	var addresses []string
	for _, alias := range d.entriesOf(d.ListTables, person) {
		for _, other := range d.OtherForwards(alias) {
			addresses = append(addresses, other.Key)
		}
	}
	return addresses
}

// RejectsAfterExpiry reports whether Postfix is known to reject the mail for an address once all temporary entries have expired.
func (d *Directory) RejectsAfterExpiry(address string) bool {
	if d.Tracer == nil {
		return false
	}
	rejects := false
	d.Batch(func() {
		result, err := d.Tracer(Draft(nil).Permanent).TraceTables(route.Mail{To: address})
		rejects = err == nil && result.Result == route.Rejected
	})
	return rejects
}

// forwardOfDeparture returns an alias with the temporary forward to a successor.
func (p *departurePlanner) forwardOfDeparture(alias dict.Item) dict.Item {
	return alias.PutTemporary([]byte(p.Successor), p.Until).WithNote(departureNote + p.person.Address)
}
