package people

// When Carol leaves and Tom gets her mail until May, each of her addresses gets a temporary alias, which is called a forward:
//
//	carol@    tom@ until May    note: Departure of carol@example.com
//	c.lind@   tom@ until May    note: Departure of carol@example.com
//
// A help desk ends or extends these forwards together, so this file finds all forwards of one person. The recipient and the date do not
// identify them, because a colleague may have left on the same day, with the same successor. So each forward has the person's main
// address in its note. If the note is missing or has been edited, the history tells which departure has written the forward.

import (
	"bytes"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// departureNotePrefix precedes the person's main address in the note of a forward. It is stored, so it must not change.
const departureNotePrefix = "Departure of "

// DepartureForwards are the unexpired forwards of one departed person. The forward of the main address comes first, if there is one.
type DepartureForwards []Entry

// BySuccessor groups the forwards by their recipients, and keeps their order. There are several groups if somebody has assigned one of
// the addresses to another successor since the departure.
func (f DepartureForwards) BySuccessor() []DepartureForwards {
	var groups []DepartureForwards
	for _, forward := range f {
		i := slices.IndexFunc(groups, func(group DepartureForwards) bool { return hasSameSuccessor(group[0], forward) })
		if i < 0 {
			groups = append(groups, DepartureForwards{forward})
		} else {
			groups[i] = append(groups[i], forward)
		}
	}
	return groups
}

// Contains reports whether one of the forwards has the table and the key of an alias.
func (f DepartureForwards) Contains(alias Entry) bool {
	return slices.ContainsFunc(f, func(forward Entry) bool { return forward.Place == alias.Place })
}

// SiblingsOf returns the other forwards that lead to the same successor as an alias. It returns nil if the alias is not one of f.
func (f DepartureForwards) SiblingsOf(alias Entry) []Entry {
	for _, group := range f.BySuccessor() {
		if group.Contains(alias) && hasSameSuccessor(group[0], alias) {
			return slices.DeleteFunc(group, func(forward Entry) bool { return forward.Place == alias.Place })
		}
	}
	return nil
}

func hasSameSuccessor(a, b Entry) bool {
	return bytes.Equal(a.Temporary.Value, b.Temporary.Value)
}

// FindDepartureForwards returns the forwards of the departed person who had an address. In the example, carol@ and c.lind@ give the
// same result.
func (d *Directory) FindDepartureForwards(address string) DepartureForwards {
	mainAddress := address
	for _, alias := range d.entriesOf(d.ListTables, address) {
		if person := d.departedPersonOf(alias); person != "" {
			mainAddress = person
		}
	}

	var forwards DepartureForwards
	for _, table := range d.ListTables {
		for _, alias := range d.possibleForwards(table, mainAddress) {
			if d.departedPersonOf(alias) == mainAddress {
				forwards = append(forwards, alias)
			}
		}
	}
	return withKeyFirst(forwards, mainAddress)
}

// OtherForwards returns the forwards that change together with an alias. In the example, a change of carol@ also applies to c.lind@.
// A change of c.lind@ applies to nothing else, because that is not her main address.
func (d *Directory) OtherForwards(alias Entry) []Entry {
	if !d.IsMainForward(alias) {
		return nil
	}
	return d.FindDepartureForwards(alias.Key).SiblingsOf(alias)
}

// IsMainForward reports whether an alias is the forward for the main address of a departed person.
func (d *Directory) IsMainForward(alias Entry) bool {
	return d.departedPersonOf(alias) == alias.Key
}

// otherForwardedAddresses returns the keys of OtherForwards, for the main address of a departed person.
func (d *Directory) otherForwardedAddresses(mainAddress string) []string {
	var addresses []string
	for _, alias := range d.entriesOf(d.ListTables, mainAddress) {
		for _, other := range d.OtherForwards(alias) {
			addresses = append(addresses, other.Key)
		}
	}
	return addresses
}

// possibleForwards returns the aliases of a table that may be forwards of a departed person, sorted by key. The text search also
// matches longer addresses, and the history may be out of date, so the caller must check each alias with departedPersonOf.
func (d *Directory) possibleForwards(table, mainAddress string) []Entry {
	keys := []string{mainAddress}
	for key := range d.Containing(table, departureNotePrefix+mainAddress) {
		keys = append(keys, string(key))
	}
	if departure := d.PastDeparture(api.Place{Table: table, Key: mainAddress}); departure != nil {
		keys = append(keys, departure.Aliases...)
	}

	var aliases []Entry
	for _, key := range distinct(keys) {
		aliases = append(aliases, d.entriesOf([]string{table}, key)...)
	}
	return aliases
}

// departedPersonOf returns the main address of the departed person whose forward an alias is. It returns "" for any other alias.
func (d *Directory) departedPersonOf(alias Entry) string {
	// A permanent value means that the address stays in use, as after a holiday. The exception is an alias to itself, with which a
	// departure keeps the address from a catch-all.
	staysInUse := alias.Permanent.Value != nil && string(alias.Permanent.Value) != alias.Key
	if !alias.IsTemporary() || staysInUse {
		return ""
	}
	if mainAddress := addressInDepartureNote(alias.Temporary.Note); mainAddress != "" {
		return mainAddress
	}
	if departure := d.PastDeparture(alias.Place); departure != nil {
		return departure.Address
	}
	return ""
}

// AmendDeparture is the tables.Amender for the forwards of a departure. Whoever changes their end date or their successor, or ends them
// early, only corrects the departure. So its undo reverts the forward as it is now. Otherwise the successor would keep the person's mail.
func AmendDeparture(earlier fsm.Change, current dict.Item) fsm.Change {
	written := earlier.NewItem()
	if !startsDepartureForward(earlier.OldItem(), written) {
		return earlier
	}
	keepsNote := current.Temporary.Note == written.Temporary.Note
	keepsSuccessor := bytes.Equal(current.Temporary.Value, written.Temporary.Value)
	if current.IsTemporary() && !keepsNote && !keepsSuccessor {
		return earlier // This is somebody else's forward.
	}
	written.Temporary = current.Temporary
	written.Expires = current.Expires
	return fsm.NewChange(earlier.Key, earlier.OldItem(), written)
}

// startsDepartureForward reports whether the change of an alias gives it the forward of a departure, which it did not have before.
func startsDepartureForward(before, after dict.Item) bool {
	return IsDepartureForward(after) && before.Temporary.Note != after.Temporary.Note
}

// addressInDepartureNote returns the address in a note that a departure has written. It returns "" for a note that a person has
// written, such as "Departure of Carol".
func addressInDepartureNote(note string) string {
	text, hasPrefix := strings.CutPrefix(note, departureNotePrefix)
	if !hasPrefix {
		return ""
	}
	address, err := ParseAddress(text)
	if err != nil || address != text {
		return ""
	}
	return address
}

// withKeyFirst returns the entries with the first one for a key moved to the front.
func withKeyFirst(entries []Entry, key string) []Entry {
	i := slices.IndexFunc(entries, func(entry Entry) bool { return entry.Key == key })
	if i < 0 {
		return entries
	}
	return slices.Concat(entries[i:i+1], entries[:i], entries[i+1:])
}
