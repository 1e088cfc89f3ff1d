package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/helpdesk/people"
)

// departurePage removes a departing person from all lists, and decides what becomes of their mail, as one change.
type departurePage struct {
	eventPreview
	lastDay
	Event people.Departure

	handOver *handOverOffer // for Event.HandOver; nil if the person has no aliases to give away
	Doubtful []checkbox     // for Event.SamePerson
}

// A handOverOffer lets the user give the aliases of a departing person to a successor. A page shows it once: in the warning that addresses
// end if there is one, and otherwise among the fields of the form.
type handOverOffer struct {
	Addresses []checkbox

	// NeedsSuccessor is true while none is entered. The warning then asks for one in the field "heir".
	NeedsSuccessor bool

	// Automatic has the addresses that would pass to a successor without a tick. Once one is entered, the preview says that instead.
	Automatic []string
}

type checkbox struct {
	Value    string
	IsTicked bool
}

func (*departurePage) template() string { return "departure" }
func (*departurePage) title() string    { return "Departing user" }

func removePerson(r *request) (response, error) {
	page := &departurePage{
		lastDay: readLastDay(r),
		Event: people.Departure{
			Address:      r.corrected(r.field("address")),
			Outcome:      people.Outcome(r.field("outcome")),
			Successor:    r.corrected(cmp.Or(r.field("successor"), r.field("heir"))),
			RevokeTokens: r.Form["revoke"],
		},
	}
	if !r.isPost() && page.Event.Address == "" {
		return show(page), nil
	}
	if err := page.offerAddresses(r); err != nil || !r.isPost() {
		return show(page), err
	}
	return previewOrCommit(r, page)
}

// offerAddresses fills in the checkboxes, and passes those that are ticked to the event.
func (p *departurePage) offerAddresses(r *request) error {
	address, err := people.ParseAddress(p.Event.Address)
	if err != nil {
		return err
	}
	return r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		person := directory.Find(address)
		p.Doubtful, p.Event.SamePerson = checkboxes(person.Doubtful(), r.Form["same_person"])
		person = directory.Find(address, p.Event.SamePerson...)
		p.offerHandOver(directory.ChoicesFor(person, p.Event.Outcome, r.Form["hand_over"]), r.Form["hand_over"])
		return nil
	})
}

func (p *departurePage) offerHandOver(choices people.HandOverChoices, submitted []string) {
	offer := &handOverOffer{NeedsSuccessor: p.Event.Successor == ""}
	offer.Addresses, p.Event.HandOver = checkboxes(choices.Optional, submitted)
	if offer.NeedsSuccessor {
		offer.Automatic = choices.Automatic
	}
	if len(offer.Addresses) > 0 || len(offer.Automatic) > 0 {
		p.handOver = offer
	}
}

// HandOverInForm returns the offer for the fields of the form, or nil if there is none or a warning has it.
func (p *departurePage) HandOverInForm() *handOverOffer {
	isInWarning := slices.ContainsFunc(p.Warnings, func(w *warning) bool { return w.HandOver != nil })
	if isInWarning && p.Entries > 0 {
		return nil
	}
	return p.handOver
}

// includeOffer puts an offer into the warning that addresses end. The warning no longer lists the addresses that the offer shows.
func (w *warning) includeOffer(offer *handOverOffer) {
	w.HandOver = offer
	w.Confirm = "End the addresses that are not handed over"
	offered := slices.Clone(offer.Automatic)
	for _, box := range offer.Addresses {
		offered = append(offered, box.Value)
	}

	// There are subjects for each item, also for those that are only counted. The first subject is the address that ends.
	listed := w.Items
	w.Items = nil
	w.More = 0
	for i, subjects := range w.subjects {
		isOffered := slices.ContainsFunc(offered, func(address string) bool { return strings.EqualFold(address, subjects[0]) })
		switch {
		case isOffered:
		case i < len(listed):
			w.Items = append(w.Items, listed[i])
		default:
			w.More++
		}
	}
}

// checkboxes ignores a submitted value that is not offered. That is left from a preview for another address.
func checkboxes(offered, submitted []string) (boxes []checkbox, ticked []string) {
	for _, value := range offered {
		box := checkbox{Value: value, IsTicked: slices.Contains(submitted, value)}
		boxes = append(boxes, box)
		if box.IsTicked {
			ticked = append(ticked, value)
		}
	}
	return boxes, ticked
}

// preview leaves the tokens out of the input, because their checkboxes are part of the confirmation.
func (p *departurePage) preview(r *request) (*review, error) {
	details, err := p.details(r)
	if err != nil {
		return nil, err
	}
	p.Event.Until = details.Expires
	e := p.Event
	current, err := p.previewEvent(r, e, e.Address, string(e.Outcome), e.Successor, p.Until, string(p.Zone), fmt.Sprint(e.HandOver, e.SamePerson))
	if err != nil {
		return nil, err
	}

	for _, w := range p.Warnings {
		if w.Field == endingAddressesField && p.handOver != nil {
			w.includeOffer(p.handOver)
		}
	}
	for _, target := range p.Report.Targets {
		p.Remarks = append(p.Remarks, "The address has led to "+target+", which stays. If that is the same person, tick it in the form.")
	}
	if p.Lead == "" {
		p.Lead = "This would remove " + e.Address + ". Nobody is known to gain or lose mail by that."
	}
	return current, nil
}

func (p *departurePage) commit(r *request) (response, error) {
	if p.Event.Outcome == people.Forward {
		p.Zone.remember(r)
	}
	return p.commitEvent(r, p.Event, p.Event.Address)
}
