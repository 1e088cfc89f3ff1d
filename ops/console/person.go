package console

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/tables"
)

const (
	// personChanges is the number of changes on the page of a person.
	personChanges = 10

	// maxEntriesPerChange keeps a huge import from slowing that page down. Its link to all changes has no such limit.
	maxEntriesPerChange = 10_000
)

// personPage shows everything about one address, which is that of a person or of a list.
type personPage struct {
	Address string
	Route   *outcome // nil if the trace has failed

	// Members is empty for a person. ListEntry is the entry that has them; its Table is empty unless the caller may change it.
	Members     []member
	MoreMembers int
	ListEntry   api.Place

	Running []forwardBox

	// These are the aliases of a people.Person.
	Forwards   entryList
	Others     entryList
	StandsIn   entryList
	Colleagues entryList
	Copies     entryList
	Undecided  entryList
	Outside    []string
	Remarks    []string

	Lists     []membership // the first page of them
	MoreLists int

	IsInUse bool // the address has a mailbox or an alias, so it cannot be given to a new person
	HasLeft bool

	Entries entryList // of the address in all other tables
	History changeList

	Aliases string // the table for a holiday forward; empty if the caller cannot make one, or if the person has left
}

// A member is one recipient on the page of a list.
type member struct {
	Name      string
	IsAddress bool // as opposed to a command or a file
}

// A membership is one list on the page of a person.
type membership struct {
	entryRow
	Through  string // the list through which the person is on this one; empty for a direct member
	CanLeave bool
}

func (*personPage) template() string { return "person" }
func (p *personPage) title() string  { return p.Address }

func showPerson(r *request) (response, error) {
	address, err := people.ParseAddress(r.field("address"))
	if err != nil {
		return response{}, err
	}
	var person people.Person
	var nested []people.NestedList
	var members []string
	var otherTables []string
	var forwards []forwardGroup
	var hasLeft bool
	err = r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		person = directory.Find(address)
		members = directory.Members(address)
		nested = directory.NestedLists(person)
		forwards = groupForwards(directory, person)
		hasLeft = directory.HasLeft(address)
		forwarding := directory.ForwardingTables()
		otherTables = slices.DeleteFunc(r.Session.TableNames(), func(table string) bool { return slices.Contains(forwarding, table) })
		return nil
	})
	if err != nil {
		return response{}, err
	}

	page := &personPage{
		Address:    person.Address,
		Route:      tryRoute(r, person.Address),
		Forwards:   listEntries(r, person.Forwards, ""),
		Others:     listEntries(r, person.Aliases, person.Address),
		StandsIn:   listEntries(r, person.StandsIn, person.Address),
		Colleagues: listEntries(r, person.Colleagues, person.Address),
		Copies:     listEntries(r, person.Copies, person.Address),
		Undecided:  listEntries(r, person.Undecided, person.Address),
		Outside:    person.Outside,
		Remarks:    person.Remarks,
		IsInUse:    person.IsInUse,
		HasLeft:    hasLeft,
		Entries:    listEntries(r, entriesOfKey(r, otherTables, person.Address), ""),
	}
	for _, group := range forwards {
		page.Running = append(page.Running, newForwardBox(r, group))
	}
	page.addMembers(r, members, person.Forwards)
	page.addLists(r, person.Lists, nested)
	if table := aliasTableFor(r); table != "" && !hasLeft && r.Session.RequireKey(table, []byte(person.Address)) == nil {
		page.Aliases = table
	}
	page.History, err = historyOfAddress(r, person.Address)
	return show(page), err
}

// addMembers fills in the first members of a list. entries are the aliases of its address.
func (p *personPage) addMembers(r *request, members []string, entries []people.Entry) {
	for _, name := range members[:min(len(members), pageSize)] {
		_, err := people.ParseAddress(name)
		p.Members = append(p.Members, member{Name: name, IsAddress: err == nil})
	}
	p.MoreMembers = len(members) - len(p.Members)
	if len(entries) == 1 && r.Session.CheckWritable(entries[0].Table) == nil {
		p.ListEntry = entries[0].Place
	}
}

// addLists fills in the lists that name the person, and then those that include them through another list.
func (p *personPage) addLists(r *request, direct []people.Entry, nested []people.NestedList) {
	for _, row := range listEntries(r, direct, p.Address).Rows {
		p.Lists = append(p.Lists, membership{entryRow: row, CanLeave: r.Session.CheckWritable(row.Table) == nil})
	}
	for _, list := range nested[:min(len(nested), pageSize)] {
		row := listEntries(r, []people.Entry{list.Entry}, list.Through).Rows[0]
		p.Lists = append(p.Lists, membership{entryRow: row, Through: list.Through})
	}
	p.MoreLists = len(direct) + len(nested) - len(p.Lists)
}

func entriesOfKey(r *request, names []string, key string) []people.Entry {
	var entries []people.Entry
	for _, table := range names {
		item := r.Session.Item(table, []byte(key))
		if item.Current().Value != nil && r.Session.TypeOf(table) == dict.TypeHash && !r.desk().Settings(table).IsCache() {
			entries = append(entries, people.Entry{Place: api.Place{Table: table, Key: key}, Item: item})
		}
	}
	return entries
}

// listEntries returns the first page of some entries, with a text highlighted.
func listEntries(r *request, entries []people.Entry, highlighted string) entryList {
	list := entryList{Search: highlighted}
	list.Total = len(entries)
	for _, entry := range entries[:min(len(entries), pageSize)] {
		list.add(r, tables.Hit{Table: entry.Table, Entry: fsm.NewItemEntry([]byte(entry.Key), entry.Item)})
	}
	return list
}

// historyOfAddress returns the latest changes of the entries for an address, and those that have added it to a list or removed it.
func historyOfAddress(r *request, address string) (changeList, error) {
	records, err := r.Session.Changes(tables.Filter{NoCaches: true})
	if err != nil {
		return changeList{}, err
	}
	mayContain := tables.ItemMatcher(address)
	isIn := func(list dict.Layer) bool {
		return mayContain(nil, dict.PlainItem(list.Value)) && slices.Contains(dict.BareRecipients(string(list.Value)), address)
	}
	records = seekChanges(r, records, maxEntriesPerChange, func(change fsm.Change) bool {
		before := change.OldItem()
		after := change.NewItem()
		changesMembership := isIn(before.Permanent) != isIn(after.Permanent) || isIn(before.Current()) != isIn(after.Current())
		return string(change.Key) == address || changesMembership
	})

	var history changeList
	for change := range groupByChange(records) {
		if len(history.Steps) == personChanges {
			break
		}
		history.Steps = append(history.Steps, newChangeView(r, change, rowsPerChange))
	}
	return history, nil
}
