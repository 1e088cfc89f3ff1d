package people

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/service/domains"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// An Event is an Arrival, a NameChange or a Departure, as a form or a program has sent it.
type Event interface {
	// Plan validates the event, and returns what it changes.
	Plan(*Directory) (Plan, error)
}

// A Plan is what an Event changes, and what it leaves. Each edit is conditional on the item that it replaces.
type Plan struct {
	api.PersonReport
	Edits []tables.Edit

	// Logins are the names that a token of a departing person can have. Revoke has those of the tokens that are to end.
	Logins []string
	Revoke []string
}

// A planner collects a Plan. It can trace mail through the tables as they are planned so far.
type planner struct {
	*Directory
	draft  Draft
	report api.PersonReport
}

func (d *Directory) newPlanner() *planner {
	return &planner{Directory: d, draft: Draft{}}
}

// set plans an item, provided that the caller may change its table. Otherwise it reports the entry as staying.
func (p *planner) set(at api.Place, item dict.Item) {
	if p.Writable(at.Table) {
		p.draft[at] = item
	} else if !item.Equal(p.planned(at)) {
		p.report.Staying = append(p.report.Staying, at)
	}
}

// planned returns an item as it is going to be.
func (p *planner) planned(at api.Place) dict.Item {
	return p.draft.item(at.Table, at.Key, p.Item(at.Table, []byte(at.Key)))
}

// add plans a permanent value in the first writable table of a parameter, and reports whether there is one.
func (p *planner) add(parameter, key, value string) bool {
	at := api.Place{Table: p.FirstWritable(parameter), Key: key}
	if at.Table == "" {
		return false
	}
	p.set(at, p.planned(at).WithPermanent([]byte(value)))
	return true
}

func (p *planner) addAlias(key, value string) error {
	if !p.add(domains.AliasMaps, key, value) {
		return api.Errorf(api.Refused, "the address %s needs a table of aliases that you may change, and there is none", key)
	}
	return nil
}

// bypassBorrowedAlias gives a mailbox an alias to itself if the alias of its whole domain, or of a shorter name, would take its mail.
func (p *planner) bypassBorrowedAlias(address string) error {
	hop := p.hop(p.draft.Permanent, address)
	isAliasDomain := isDomainWide(hop.Key) && hop.KeepsUser
	if !usesBorrowedAlias(address, hop) || isAliasDomain {
		return nil
	}
	return p.addAlias(address, address)
}

// reopen deletes what an earlier departure has left to reject an address, and returns the address as it is then. It fails for an address
// that cannot be given to anybody.
func (p *planner) reopen(address string) (route.Hop, error) {
	if !p.isGranted(address) {
		return route.Hop{}, api.Errorf(api.Denied, "the address %s is not in one of your domains", address)
	}
	if p.Classify(domainOf(address)) == domains.Foreign {
		return route.Hop{}, api.Errorf(api.BadData, "the relays take no mail for %s; check its spelling, or add the domain first", domainOf(address))
	}
	if err := p.deleteRefusals(address); err != nil {
		return route.Hop{}, err
	}

	hop := p.hop(p.draft.Current, address)
	if hop.Mailbox == route.MailboxUnknown {
		return hop, errCannotTell(address)
	}
	if hop.Address != address {
		// The hop describes the address without its extension. The one with the extension is still free.
		hop.Key = ""
		hop.Mailbox = route.MailboxAbsent
	}
	return hop, nil
}

func errCannotTell(address string) error {
	return api.Errorf(api.Refused, "a table that you cannot read decides where the mail for %s goes; ask your mail administrator", address)
}

func errInUse(address string) error {
	return api.Errorf(api.Exists, "the address %s is already in use; choose another one, or end its present use first", address)
}

// requireDeliverable returns an error if mail for an address would reach nobody.
func (p *planner) requireDeliverable(address string) error {
	if p.Tracer == nil {
		return nil
	}
	// An entry that the caller cannot see can stop the mail too. The error reveals no more than a message to that address would.
	var reached []string
	p.Batch(func() {
		tracer := p.Tracer(p.draft.Permanent)
		tracer.Hidden = nil
		reached = reachedFromInside(tracer, address)
	})
	if len(reached) == 0 {
		return api.Errorf(api.Refused, "the mail for %s would reach no mailbox; check where it is delivered, or ask your mail administrator", address)
	}
	return nil
}

func (p *planner) remark(sentence string) {
	p.report.Remarks = append(p.report.Remarks, sentence)
}

// finish returns the report, and an edit for each planned item that differs from the stored one.
func (p *planner) finish() Plan {
	plan := Plan{PersonReport: p.report}
	slices.SortFunc(plan.Staying, comparePlaces)
	plan.Staying = slices.Compact(plan.Staying)
	for _, at := range slices.SortedFunc(maps.Keys(p.draft), comparePlaces) {
		if stored := p.Item(at.Table, []byte(at.Key)); !stored.Equal(p.draft[at]) {
			plan.Edits = append(plan.Edits, EditTo(at, stored, p.draft[at]))
		}
	}
	return plan
}

// EditTo returns the edit that replaces one item by another, with its notes and its expiry.
func EditTo(at api.Place, before, after dict.Item) tables.Edit {
	edit := tables.Edit{Table: at.Table, Key: []byte(at.Key), Value: after.Current().Value, If: fsm.IfItem(before)}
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
		edit.PermanentNote = after.Permanent.Note
	}
	return edit
}
