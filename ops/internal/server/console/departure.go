package console

import (
	"fmt"
	"net/url"
	"slices"

	"postraft/ops/api"
	"postraft/ops/internal/people"
	"postraft/ops/internal/server/console/wording"
)

// departurePage removes a departing person from all lists, and decides what becomes of their mail, as one change.
type departurePage struct {
	batchPreview
	lastDay

	Address   string
	Outcome   people.Outcome
	Successor string
	Others    []otherAddress

	Plan people.Plan
}

// An otherAddress is an alias that leads only to the departing person.
type otherAddress struct {
	Key          string
	IsHandedOver bool
}

func (*departurePage) template() string { return "departure" }
func (*departurePage) title() string    { return "Departing user" }

// removePerson shows the form, previews a departure, or carries it out.
func removePerson(r *request) (response, error) {
	page := &departurePage{
		lastDay:   readLastDay(r),
		Address:   r.field("address"),
		Outcome:   people.Outcome(r.field("outcome")),
		Successor: r.corrected(r.field("successor")),
	}
	if r.isPost() {
		return previewOrCommit(r, page)
	}
	if page.Address == "" {
		return show(page), nil
	}
	return show(page), r.Session.WithPeople(r.Context(), func(directory people.Directory) error {
		page.listOthers(r, directory)
		return nil
	})
}

func (p *departurePage) listOthers(r *request, directory people.Directory) {
	p.Others = nil
	for _, alias := range directory.Find(p.Address).Others {
		p.Others = append(p.Others, otherAddress{Key: alias.Key, IsHandedOver: slices.Contains(r.Form["hand_over"], alias.Key)})
	}
	p.Others = slices.Compact(p.Others)
}

// parse validates the form.
func (p *departurePage) parse(r *request) (people.Departure, error) {
	address, err := addressField(r)
	if err != nil {
		return people.Departure{}, err
	}
	departure := people.Departure{Address: address, Outcome: p.Outcome, Successor: p.Successor}
	for _, other := range p.Others {
		if other.IsHandedOver {
			departure.HandOver = append(departure.HandOver, other.Key)
		}
	}

	needsSuccessor := p.Outcome != people.Reject || len(departure.HandOver) > 0
	switch {
	case !slices.Contains([]people.Outcome{people.Reject, people.Forward, people.Moved}, p.Outcome):
		return departure, wording.FormError("Choose what becomes of the mail.")
	case needsSuccessor && p.Successor == "":
		return departure, wording.FormError("Enter the successor or the new address.")
	case needsSuccessor && !isPersonalAddress(p.Successor):
		return departure, wording.QuotedError(p.Successor, notAnAddress)
	case !needsSuccessor && p.Successor != "":
		return departure, wording.FormError("The successor would get nothing. Choose a forward, hand an address over, or clear that field.")
	case p.Outcome == people.Moved && !isPrintableASCII(p.Successor):
		return departure, wording.FormError("SMTP replies are limited to ASCII. Enter the new address without accents or special characters.")
	case (p.Outcome == people.Forward) != (p.Until != ""):
		return departure, wording.FormError("Enter a last day for a forward, and otherwise leave it empty.")
	}
	details, err := p.details(r)
	departure.Until = details.Expires
	return departure, err
}

func (p *departurePage) preview(r *request) (*review, error) {
	p.batchPreview = batchPreview{}
	var departure people.Departure
	err := r.Session.WithPeople(r.Context(), func(directory people.Directory) error {
		p.listOthers(r, directory)
		var err error
		departure, err = p.parse(r)
		if err != nil {
			return err
		}
		p.Plan, err = directory.Depart(departure)
		return err
	})
	if err != nil {
		return nil, err
	}
	current, err := p.previewEdits(r, p.Plan.Edits, p.Address, string(p.Outcome), p.Successor, p.Until, string(p.Zone),
		fmt.Sprint(departure.HandOver))
	if err != nil {
		return nil, err
	}
	if p.Entries == 0 {
		return nil, api.Errorf(api.NotFound, "no table that you may change has anything to remove for %s", p.Address)
	}
	p.warnOfRemainders()
	return current, nil
}

// warnOfRemainders adds the warnings about what else the change ends, and what it cannot end.
func (p *departurePage) warnOfRemainders() {
	ending := &warning{Field: "others", Title: "These addresses end too, unless you hand them over", Confirm: "End these addresses"}
	for _, key := range p.Plan.Ending {
		ending.add(key)
	}
	p.warnIfAny(ending)

	staying := &warning{Field: "staying", Title: "These entries stay, because you cannot change them here", Confirm: "Change the others anyway"}
	for _, entry := range p.Plan.Staying {
		staying.add(entry.Key + " in " + entry.Table)
	}
	p.warnIfAny(staying)

	accepted := &warning{Field: "accepted", Title: "Mail for these addresses will not be rejected", Confirm: "Leave it at that"}
	for _, result := range p.Plan.Accepted {
		accepted.add(result.Address + ": " + newOutcome(result).Verdict)
	}
	p.warnIfAny(accepted)
}

func (p *departurePage) commit(r *request) (response, error) {
	if p.Outcome == people.Forward {
		p.Zone.remember(r)
	}
	return p.commitEdits(r, "/person", url.Values{"address": {p.Address}})
}
