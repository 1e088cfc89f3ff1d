package people

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/tables"
)

// An event in a person's life changes several entries, and each step depends on the steps before it. This file has the means to plan
// such a change without writing anything.
//
// A planner keeps a draft, which maps the place of each changed entry to its new item. Steps read the tables through the draft, so each
// sees them as the earlier steps have left them. At the end, the difference between the draft and the stored tables becomes the edits.
//
// For example, when Carol departs, and the caller may not change the table "lists":
//
//	place             stored item    step             result
//	virtual sales@    ann@, carol@   set to ann@      an edit, on the condition that the stored item is unchanged
//	mailboxes carol@  carol/         set to nothing   likewise
//	lists board@      bob@, carol@   set to bob@      no edit; the report names the place
//
// Invariant: no change is dropped silently. It becomes an edit, or its place is reported as staying unchanged.

// An Event is a change such as an Arrival, a NameChange or a Departure, as a form or a program has sent it.
type Event interface {
	// Plan validates the event, and returns what it changes. It writes nothing.
	Plan(*Directory) (Plan, error)
}

// A Plan is what an event changes, and what it leaves to be done. The edits must be committed atomically.
type Plan struct {
	api.PersonReport
	Edits []tables.Edit

	// Intent says what the edits are for, so that a preview can tell whether they achieve it.
	Intent Intent

	// Doubts say in complete sentences whose mail the edits may move too, although no trace can show it.
	Doubts []string

	// Logins are the names that a token of a departing person can have. Revoke has the names of the tokens to revoke.
	Logins []string
	Revoke []string
}

// A planner builds one Plan.
type planner struct {
	*Directory
	draft  Draft
	report api.PersonReport

	// replaced has the item that each call of set has replaced in the draft, oldest first; see checkpoint.
	replaced []Entry
}

func (d *Directory) newPlanner() *planner {
	return &planner{Directory: d, draft: Draft{}}
}

// planned returns the item that a place has after the steps so far. The zero Item means that there is no entry.
func (p *planner) planned(at api.Place) dict.Item {
	stored := p.Item(at.Table, []byte(at.Key))
	return p.draft.item(at.Table, at.Key, stored)
}

// set gives a place an item in the draft, where the zero Item deletes the entry. If the caller may not change the table, set reports
// the place instead.
func (p *planner) set(at api.Place, item dict.Item) {
	if p.Writable(at.Table) {
		p.replaced = append(p.replaced, Entry{Place: at, Item: p.planned(at)})
		p.draft[at] = item
		return
	}
	if !item.Equal(p.planned(at)) {
		p.report.Staying = append(p.report.Staying, at)
	}
}

// checkpoint returns a function that undoes all later calls of set, so that a step can try an entry and withdraw it.
func (p *planner) checkpoint() (rollBack func()) {
	kept := len(p.replaced)
	return func() {
		for _, entry := range slices.Backward(p.replaced[kept:]) {
			p.draft[entry.Place] = entry.Item
		}
		p.replaced = p.replaced[:kept]
	}
}

// setInFirstTable sets the permanent value of a key in the first table of a main.cf parameter that the caller may change. It returns
// false if there is no such table.
func (p *planner) setInFirstTable(parameter, key, value string) bool {
	table := p.FirstWritable(parameter)
	if table == "" {
		return false
	}
	at := api.Place{Table: table, Key: key}
	p.set(at, p.planned(at).WithPermanent([]byte(value)))
	return true
}

// addAlias sets a permanent virtual alias. It fails if the caller may change no table of virtual_alias_maps.
func (p *planner) addAlias(address, recipients string) error {
	if !p.setInFirstTable(domains.AliasMaps, address, recipients) {
		return api.Errorf(api.Refused, "the address %s needs a table of aliases that you may change, and there is none", address)
	}
	return nil
}

// remark adds a complete sentence to the report.
func (p *planner) remark(sentence string) {
	p.report.Remarks = append(p.report.Remarks, sentence)
}

// finish returns the report, and an edit for each item of the draft that differs from the stored one. Both are sorted by place, so
// that a preview and the request that confirms it get the same plan.
func (p *planner) finish() Plan {
	plan := Plan{PersonReport: p.report}
	slices.SortFunc(plan.Staying, comparePlaces)
	plan.Staying = slices.Compact(plan.Staying)

	for _, at := range slices.SortedFunc(maps.Keys(p.draft), comparePlaces) {
		stored := p.Item(at.Table, []byte(at.Key))
		if !stored.Equal(p.draft[at]) {
			plan.Edits = append(plan.Edits, newEdit(at, stored, p.draft[at]))
		}
	}
	return plan
}

// newEdit returns the edit that replaces the item before by the item after. It fails on commit unless the entry still has before.
//
// An edit has the value that Postfix finds now, and describes a hidden permanent one separately.
func newEdit(at api.Place, before, after dict.Item) tables.Edit {
	current := after.Current()
	edit := tables.Edit{
		Table: at.Table,
		Key:   []byte(at.Key),
		Value: current.Value,
		If:    fsm.IfItem(before),
	}
	if current.Value != nil {
		edit.Note = new(current.Note)
	}
	if !after.IsTemporary() {
		return edit
	}

	edit.Expires = after.Expires
	if after.Permanent.Value == nil {
		edit.DropPermanent = true
		return edit
	}
	edit.Permanent = new(string(after.Permanent.Value))
	edit.PermanentNote = after.Permanent.Note
	return edit
}
