package people

import (
	"slices"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
)

// This file has the lists that a person is on. A list is an alias with several recipients, and may be on another list itself. If Ann is
// on sales@, and sales@ is on all@, she is a member of all@ through sales@.

// maxNestedLists limits the search for the lists that include other lists.
const maxNestedLists = 100

// IsInUse reports whether an address has a mailbox or an alias, even a temporary one.
func (d *Directory) IsInUse(address string) bool {
	return d.isInUse(Draft(nil).Current, d.hop(Draft(nil).Current, address))
}

// A Joining adds a person to an existing list.
type Joining struct {
	Address string
	List    string
}

// Plan implements Event.
func (e Joining) Plan(d *Directory) (Plan, error) {
	member, err := ParseAddress(e.Address)
	if err != nil {
		return Plan{}, err
	}
	list, err := ParseAddress(e.List)
	if err != nil {
		return Plan{}, err
	}
	p := d.newPlanner()
	if err := p.join(list, member); err != nil {
		return Plan{}, err
	}
	plan := p.finish()
	if len(plan.Edits) == 0 {
		return Plan{}, api.Errorf(api.Exists, "the list %s already has %s", list, member)
	}
	plan.Intent = Intent{JoinedLists: []string{list}}
	return plan, nil
}

// join adds a member to both values of a list, so that the membership neither waits for an expiry nor ends with it.
func (p *planner) join(address, member string) error {
	joined := func(list dict.Layer) []byte {
		if list.Value == nil || slices.Contains(recipientsOf(list), member) {
			return list.Value
		}
		return []byte(string(list.Value) + ", " + member)
	}
	// The tables of virtual_alias_maps come first, in Postfix's order.
	entries := p.entriesFor(slices.Concat(p.Tables[domains.AliasMaps], p.ListTables), address)
	if len(entries) == 0 || !p.Writable(entries[0].Table) {
		return api.Errorf(api.BadData, "there is no list %s that you may change; check its spelling", address)
	}
	if p.belongsToPerson(address) {
		return api.Errorf(api.BadData, "the address %s is a person's, and not a list; check its spelling, or edit its entry to give "+
			"somebody else that person's mail", address)
	}
	list := entries[0]
	p.set(list.Place, withValues(list.Item, joined(list.Permanent), joined(list.Temporary)))
	return nil
}

// A Leaving takes a person off one of their lists, under whichever of their addresses it has them.
type Leaving struct {
	Address string
	List    api.Place
}

// Plan implements Event.
func (e Leaving) Plan(d *Directory) (Plan, error) {
	member, err := ParseAddress(e.Address)
	if err != nil {
		return Plan{}, err
	}
	person := d.Find(member)
	// Find does not count an alias as a list if the person is its only member, or only a temporary one.
	lists := slices.Concat(person.Lists, person.StandsIn, person.Aliases, person.Colleagues)
	position := slices.IndexFunc(lists, func(list Entry) bool { return list.Place == e.List })
	if position < 0 || !d.Writable(e.List.Table) {
		return Plan{}, api.Errorf(api.NotFound, "the address %s is not on a list %.100s that you may change", member, e.List.Key)
	}
	list := lists[position]
	remaining := withValues(list.Item, person.replacedIn(list.Permanent, ""), person.replacedIn(list.Temporary, ""))
	losesPermanentValue := list.Permanent.Value != nil && remaining.Permanent.Value == nil
	if losesPermanentValue || remaining.Current().Value == nil {
		return Plan{}, api.Errorf(api.Refused, "the address %s is the last member of %s, and a list cannot be empty; "+
			"add another member first, or delete the list", member, list.Key)
	}
	p := d.newPlanner()
	p.set(list.Place, remaining)
	plan := p.finish()
	plan.Intent = Intent{LeftList: d.addressOf(list.Place), Member: member}
	return plan, nil
}

// A NestedList is a list that a person is on only through another one.
type NestedList struct {
	Entry
	Through string // the key of that other list
}

// NestedLists returns the lists that include a person's lists, nearest first.
func (d *Directory) NestedLists(person Person) []NestedList {
	isKnown := map[api.Place]bool{}
	for _, entry := range slices.Concat(person.Lists, person.Aliases, person.Forwards) {
		isKnown[entry.Place] = true
	}
	var nested []NestedList
	pending := slices.Clone(person.Lists)
	for i := 0; i < len(pending) && i < maxNestedLists && !d.mustStop(); i++ {
		for _, outer := range d.listsWith(pending[i]) {
			if !isKnown[outer.Place] {
				isKnown[outer.Place] = true
				nested = append(nested, NestedList{Entry: outer, Through: pending[i].Key})
				pending = append(pending, outer)
			}
		}
	}
	return nested
}

// listsWith returns the aliases that have another one as a recipient, in any spelling.
func (d *Directory) listsWith(inner Entry) []Entry {
	stem := d.stemOf(inner.Key)
	candidates := d.naming(stem)
	var lists []Entry
	d.Batch(func() {
		lists = nil // Batch repeats this function until all lookups have real answers. Only the last call counts.
		address := d.addressOf(inner.Place)
		spellings := append(d.allAliasDomainForms(address), address)
		isInner := func(recipient string) bool {
			return d.stemOf(recipient) == stem && slices.Contains(spellings, d.permanentHop(recipient).Address)
		}
		for _, entry := range candidates {
			if slices.Contains(d.ListTables, entry.Table) && slices.ContainsFunc(allRecipientsOf(entry.Item), isInner) {
				lists = append(lists, *entry)
			}
		}
	})
	return lists
}
