package console

// The page of a person has a box for each temporary forward. It says why the mail is forwarded, until when, and what happens afterwards:
//
//	Departure. The mail for carol@example.com and c.lind@example.com is forwarded to tom@example.com until 8 Jan 2030.
//	The forward then ends, and the mail is rejected.
//
// Invariant: the buttons of a box act on all addresses that it names. They lead to the entry form of the first, which has the others in
// entryForm.Others.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
	"postraft/ops/tables"
)

// A runningForward is one such box.
type runningForward struct {
	tables.Hit // the first entry

	Kind       string   // such as "Departure"
	Addresses  []string // each with its own last day, if that differs from the first one's
	Afterwards string   // a complete sentence

	CanEnd  bool
	CanEdit bool
	Seen    string // see entryForm
}

// A forwardGroup has the temporary aliases of one box.
type forwardGroup struct {
	kind       string
	aliases    []people.Entry
	isRejected bool // the mail is rejected afterwards
}

// groupForwards returns a group for each successor of a departed person, and one for each other temporary alias of the address.
func groupForwards(directory *people.Directory, person people.Person) []forwardGroup {
	var groups []forwardGroup
	departure := directory.DepartureForwards(person.Address)
	for _, alias := range departure.Entries {
		aliases := departure.To(alias.Temporary.Value)
		if aliases[0].Place == alias.Place {
			groups = append(groups, forwardGroup{kind: "Departure", aliases: aliases})
		}
	}
	for _, alias := range person.Forwards {
		isOfDeparture := slices.ContainsFunc(departure.Entries, func(entry people.Entry) bool { return entry.Place == alias.Place })
		if alias.IsTemporary() && !isOfDeparture {
			groups = append(groups, forwardGroup{kind: kindOfForward(directory, person), aliases: []people.Entry{alias}})
		}
	}
	for i, group := range groups {
		groups[i].isRejected = directory.RejectsAfterExpiry(group.aliases[0].Key)
	}
	return groups
}

// kindOfForward names a temporary alias that no departure has left.
func kindOfForward(directory *people.Directory, person people.Person) string {
	switch {
	case !person.IsInUse && directory.RejectsAfterExpiry(person.Address):
		return "Temporary address"
	case len(directory.Members(person.Address)) > 1:
		return "Temporary members"
	default:
		return "Holiday forward"
	}
}

func newRunningForward(r *request, group forwardGroup) runningForward {
	first := group.aliases[0]
	box := runningForward{
		Hit:        tables.Hit{Table: first.Table, Entry: fsm.NewItemEntry([]byte(first.Key), first.Item)},
		Kind:       group.kind,
		Afterwards: "The forward then ends, and the mail is rejected.",
		CanEnd:     r.Session.CheckTemporaryWritable(first.Table) == nil,
		CanEdit:    r.Session.CheckWritable(first.Table) == nil,
		Seen:       seenItem(first.Item),
	}
	if !group.isRejected {
		box.Afterwards = describeExpiry(r, first.Table, first.Key, first.Item)
	}
	for _, alias := range group.aliases {
		address := alias.Key
		if !alias.Expires.Equal(first.Expires) {
			address += " (until " + wording.Day(alias.Expires) + ")"
		}
		box.Addresses = append(box.Addresses, address)
	}
	return box
}

// describeExpiry says where the mail for an address goes once the temporary value of its alias has expired.
func describeExpiry(r *request, table, address string, alias dict.Item) string {
	expiry := &fsm.Record{Change: fsm.NewChange([]byte(address), alias, alias.WithoutTemporary())}
	for _, effect := range r.desk().PastOutlook(r.Context(), []fsm.TableRecord{expiry.In(table)}).Effects {
		if effect.Address == address && !effect.Unknown {
			return wording.EndOfForward(effect)
		}
	}
	return "The forward then ends, and the mail goes where it would go without it."
}

// findOtherForwards returns the forwards that a change of the request's entry applies to as well. From the box on a person's page, those
// are all that the box names. Otherwise only the entry of a departed person's main address has any.
func findOtherForwards(r *request, key string, item dict.Item) ([]people.Entry, error) {
	if !item.IsTemporary() {
		return nil, nil
	}
	alias := people.Entry{Table: r.Table, Key: key, Item: item}
	var others []people.Entry
	err := r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		if r.field("person") == "" {
			others = directory.OtherForwards(alias)
		} else {
			others = directory.DepartureForwards(key).Beside(alias)
		}
		return nil
	})
	return others, err
}
