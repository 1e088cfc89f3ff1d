package people

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/domains"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// An Outcome says what becomes of the mail for a person who has left.
type Outcome string

// The outcomes.
const (
	Reject  Outcome = "reject"
	Forward Outcome = "forward" // to the successor until a date, after which it is rejected
	Moved   Outcome = "moved"   // it is rejected with the address of the successor
)

// A Departure describes a person who leaves.
type Departure struct {
	Address   string
	Outcome   Outcome
	Successor string    // may be empty for Reject, unless HandOver has keys
	Until     time.Time // only for Forward

	// HandOver has those keys of Person.Others that go to the successor permanently. The rest share the Outcome.
	HandOver []string
}

// A Plan is what a Departure changes, and what it leaves.
type Plan struct {
	Edits   []tables.Edit
	Staying []Entry // would have to change, but are in tables that the caller may not change

	// Accepted has the traces of those addresses of the person whose mail will still arrive somewhere, once no forward applies.
	Accepted []route.Result

	// Ending has the keys of Person.Others that are not handed over.
	Ending []string

	// Targets are the addresses to which the person's own alias has led, and that are hosted or remain in some list. They may be the
	// person's mailbox, or a colleague.
	Targets []string
}

// Depart returns the plan for a departure.
func (d Directory) Depart(departure Departure) (Plan, error) {
	person := d.findWithout(departure.Address, departure.HandOver)
	if person.has(string(dict.Fold([]byte(departure.Successor)))) {
		return Plan{}, api.Errorf(api.BadData, "%s cannot be the successor, because it is an address of the same person", departure.Successor)
	}
	p := planner{Directory: d, Departure: departure, items: map[place]dict.Item{}}
	for _, alias := range slices.Concat(person.Lists, person.StandsIn) {
		p.set(alias.Table, alias.Key, person.removedFrom(alias.Item))
	}
	for _, alias := range person.Others {
		var item dict.Item
		if slices.Contains(departure.HandOver, alias.Key) {
			item = alias.Put([]byte(departure.Successor))
		}
		p.set(alias.Table, alias.Key, item)
	}

	// An alias for the whole domain can lead to another of the addresses, so all are deleted before any is traced.
	for _, address := range person.addresses {
		for _, entry := range d.entriesOf(slices.Concat(d.AllTables(), d.ListTables), address) {
			p.set(entry.Table, entry.Key, dict.Item{})
		}
	}
	for _, address := range person.addresses {
		if err := p.close(address); err != nil && address == person.Address {
			return Plan{}, err
		}
	}
	return p.finish(person), nil
}

// removedFrom returns an alias without the person.
func (p Person) removedFrom(alias dict.Item) dict.Item {
	permanent := p.removedFromList(alias.Permanent)
	temporary := p.removedFromList(alias.Temporary)
	alias = alias.WithPermanent(permanent)
	if temporary == nil || string(temporary) == string(permanent) {
		return alias.WithoutTemporary()
	}
	return alias.WithValue(temporary)
}

// removedFromList returns a list of recipients without the person, or nil if nobody is left.
func (p Person) removedFromList(list dict.Layer) []byte {
	rest := string(list.Value)
	for _, recipient := range recipientsOf(list) {
		if p.has(recipient) {
			rest = dict.ReplaceRecipient(rest, recipient, "")
		}
	}
	if rest == "" {
		return nil
	}
	return []byte(rest)
}

type place struct {
	table string
	key   string
}

// A planner collects the items of a Plan.
type planner struct {
	Directory
	Departure

	items   map[place]dict.Item // as they are to be
	staying []Entry
}

// set plans an item, provided that the caller may change its table.
func (p *planner) set(table, key string, item dict.Item) {
	if p.Writable(table) {
		p.items[place{table: table, key: key}] = item
		return
	}
	p.staying = append(p.staying, Entry{Table: table, Key: key, Item: p.Item(table, []byte(key))})
}

// add plans a permanent entry in the first writable table of a parameter, and reports whether there is one.
func (p *planner) add(parameter, key, value string) bool {
	table := p.FirstWritable(parameter)
	if table != "" {
		p.set(table, key, dict.PlainItem([]byte(value)))
	}
	return table != ""
}

// close gives an address its Outcome. If that is impossible, it returns an error, and the address is only rejected.
func (p *planner) close(address string) error {
	class := p.Classify(domainOf(address))
	if len(p.Granted) > 0 && !slices.Contains(p.Granted, domainOf(address)) {
		class = domains.Foreign
	}
	if class == domains.Foreign && p.Outcome == Reject {
		return nil
	}
	if class == domains.Foreign {
		return api.Errorf(api.Refused, "%s is not in one of your domains, so it can only be removed from the lists", address)
	}
	// Postfix consults no transport table for an alias domain.
	refuseWith := func(reply string) bool {
		return class != domains.Alias && p.add(domains.TransportMaps, address, "error:"+reply)
	}

	isAnswered := false
	if p.Outcome == Moved {
		isAnswered = p.add(domains.RelocatedMaps, address, p.Successor) || refuseWith("5.1.6 User has moved to "+p.Successor)
	}
	// The address may still be valid through an entry for its whole domain, or through a table outside postraft.
	withoutRefusal := maps.Clone(p.items)
	if !isAnswered && p.arrives(address) {
		refuseWith("5.1.1 User unknown")
	}
	if p.arrives(address) {
		p.add(domains.AliasMaps, address, address) // An alias to itself hides a catch-all.
	}
	if p.arrives(address) {
		p.items = withoutRefusal
	}

	switch {
	case p.Outcome == Moved && !isAnswered:
		return api.Errorf(api.Refused, "no table that you may change can answer with a new address; choose a forward instead")
	case p.Outcome == Forward:
		return p.forward(address)
	default:
		return nil
	}
}

func (p *planner) forward(address string) error {
	table := p.FirstWritable(domains.AliasMaps)
	if table == "" {
		return api.Errorf(api.Refused, "a forward needs a table of aliases that you may change, and there is none")
	}
	p.set(table, address, p.items[place{table: table, key: address}].PutTemporary([]byte(p.Successor), p.Until))
	return nil
}

// trace follows a message through the tables as they are planned.
func (p *planner) trace(address string) route.Result {
	return p.Trace(address, func(table string, key []byte) (dict.Item, bool) {
		item, isPlanned := p.items[place{table: table, key: string(key)}]
		return item, isPlanned
	})
}

// arrives reports whether mail for an address may reach anybody.
func (p *planner) arrives(address string) bool {
	return mayArrive(p.trace(address))
}

func mayArrive(result route.Result) bool {
	return result.Result == route.Unknown || slices.ContainsFunc(result.Destinations, func(destination route.Destination) bool {
		// Mail for an unknown recipient may be deferred at first, but bounces in the end.
		return destination.Status != route.StatusBounced && destination.Cause != route.CauseUnknownRecipient
	})
}

func (p *planner) finish(person Person) Plan {
	var plan Plan
	byName := func(a, b place) int { return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.key, b.key)) }
	for _, at := range slices.SortedFunc(maps.Keys(p.items), byName) {
		plan.Edits = append(plan.Edits, editTo(at, p.Item(at.table, []byte(at.key)), p.items[at]))
	}
	slices.SortFunc(p.staying, compareEntries)
	plan.Staying = slices.CompactFunc(p.staying, func(a, b Entry) bool { return compareEntries(a, b) == 0 })

	for _, alias := range person.Others {
		if !slices.Contains(p.HandOver, alias.Key) && !slices.Contains(plan.Ending, alias.Key) {
			plan.Ending = append(plan.Ending, alias.Key)
		}
	}
	for _, key := range append([]string{person.Address}, plan.Ending...) {
		if result := p.trace(key); isUserAddress(key) && mayArrive(result) {
			plan.Accepted = append(plan.Accepted, result)
		}
	}
	for _, forward := range person.Forwards {
		for _, recipient := range recipientsOf(forward.Permanent) {
			if !person.has(recipient) && (!slices.Contains(person.private, recipient) || p.staysInList(recipient)) {
				plan.Targets = append(plan.Targets, recipient)
			}
		}
	}
	return plan
}

// staysInList reports whether an alias will still have an address among its permanent recipients.
func (p *planner) staysInList(address string) bool {
	return slices.ContainsFunc(p.aliasesNaming(address), func(alias Entry) bool {
		item, isPlanned := p.items[place{table: alias.Table, key: alias.Key}]
		return !isPlanned || slices.Contains(recipientsOf(item.Permanent), address)
	})
}

// editTo returns the edit that gives an entry the values of another item.
func editTo(at place, before, after dict.Item) tables.Edit {
	edit := tables.Edit{Table: at.table, Key: []byte(at.key), Value: after.Current().Value, If: fsm.IfItem(before)}
	if edit.Value != nil {
		edit.Note = new(after.Current().Note)
	}
	if !after.IsTemporary() {
		return edit
	}
	edit.Expires = after.Expires
	edit.DropPermanent = after.Permanent.Value == nil
	if !edit.DropPermanent {
		edit.Permanent = new(string(after.Permanent.Value))
	}
	return edit
}
