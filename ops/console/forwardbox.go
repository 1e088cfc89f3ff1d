package console

// A forward is a temporary alias, as for a holiday or for a person who has left. The page of a person shows each forward in a box, which
// says why the mail is forwarded, until when, and what happens afterwards:
//
//	Departure. The mail for carol@example.com and c.lind@example.com is forwarded to tom@example.com until 8 Jan 2030.
//	The forward then ends, and the mail is rejected.
//
// There are two steps. groupForwards decides which aliases share a box, and newForwardBox builds the data for person.html.
//
// Invariant: the buttons of a box act on all addresses in it. They submit only the first alias, and findOtherForwards adds the rest, so
// that function must group the aliases as groupForwards does.

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
)

// A forwardGroup has the temporary aliases that share a box. There is at least one.
type forwardGroup struct {
	kind                  string // the title of the box, such as "Departure"
	aliases               []people.Entry
	isRejectedAfterExpiry bool
}

// A forwardBox is the data for one box in person.html.
type forwardBox struct {
	Table     string
	fsm.Entry // the first alias, which the buttons submit

	Kind       string   // the title, such as "Departure"
	Addresses  []string // such as "carol@example.com", or "c.lind@example.com (until 9 Jan 2030)" if that alias expires on its own date
	Afterwards string   // a sentence that says what happens to the mail after the expiry

	CanEnd  bool
	CanEdit bool
	Seen    string // identifies the first alias as it is shown, so that a concurrent edit is detected
}

// groupForwards returns a group for each successor of a departed person, and a group for each other forward of the person's address.
func groupForwards(directory *people.Directory, person people.Person) []forwardGroup {
	var groups []forwardGroup
	departureForwards := directory.FindDepartureForwards(person.Address)
	for _, aliases := range departureForwards.BySuccessor() {
		groups = append(groups, newForwardGroup(directory, "Departure", aliases))
	}
	for _, alias := range person.Forwards {
		if alias.IsTemporary() && !departureForwards.Contains(alias) {
			groups = append(groups, newForwardGroup(directory, kindOfForward(directory, person), []people.Entry{alias}))
		}
	}
	return groups
}

func newForwardGroup(directory *people.Directory, kind string, aliases []people.Entry) forwardGroup {
	return forwardGroup{
		kind:                  kind,
		aliases:               aliases,
		isRejectedAfterExpiry: directory.RejectsAfterExpiry(aliases[0].Key),
	}
}

// kindOfForward returns the title for a forward that is not part of a departure.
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

func newForwardBox(r *request, group forwardGroup) forwardBox {
	first := group.aliases[0]
	afterwards := "The forward then ends, and the mail is rejected."
	if !group.isRejectedAfterExpiry {
		afterwards = describeExpiry(r, first.Table, first.Key, first.Item)
	}
	return forwardBox{
		Table:      first.Table,
		Entry:      fsm.NewItemEntry([]byte(first.Key), first.Item),
		Kind:       group.kind,
		Addresses:  labelForwards(group.aliases),
		Afterwards: afterwards,
		CanEnd:     r.Session.CheckTemporaryWritable(first.Table) == nil,
		CanEdit:    r.Session.CheckWritable(first.Table) == nil,
		Seen:       seenItem(first.Item),
	}
}

// labelForwards returns the address of each alias. The box shows the expiry of the first alias, so a different expiry is appended.
func labelForwards(aliases []people.Entry) []string {
	var labels []string
	for _, alias := range aliases {
		label := alias.Key
		if !alias.Expires.Equal(aliases[0].Expires) {
			label += " (until " + wording.Day(alias.Expires) + ")"
		}
		labels = append(labels, label)
	}
	return labels
}

// describeExpiry says where the mail for an address goes once the temporary value of its alias has expired.
func describeExpiry(r *request, table, address string, alias dict.Item) string {
	// PastOutlook traces the mail before and after a record of the history. The expiry has no record yet, so it gets a simulated one.
	simulated := &fsm.Record{Change: fsm.NewChange([]byte(address), alias, alias.WithoutTemporary())}
	outlook := r.desk().PastOutlook(r.Context(), []fsm.TableRecord{simulated.In(table)})
	for _, effect := range outlook.Effects {
		if effect.Address == address && !effect.Unknown {
			return wording.EndOfForward(effect)
		}
	}
	return "The forward then ends, and the mail goes where it would go without it."
}
