package console

import (
	"context"
	"net/url"
	"slices"

	"postraft/ops/api"
	"postraft/ops/internal/service"
	"postraft/ops/internal/service/people"
	"postraft/ops/tables"
)

// An eventPreview is the part of a page that previews an arrival, a change of name or a departure, and then carries it out.
type eventPreview struct {
	entriesPreview
	Report api.PersonReport
}

// previewEvent fills in the preview. input identifies the fields that the event comes from.
func (p *eventPreview) previewEvent(r *request, event people.Event, input ...string) (*review, error) {
	*p = eventPreview{}
	result, err := p.send(r, event, service.WriteOptions{DryRun: true})
	if err != nil {
		return nil, err
	}
	if err := p.showResult(r, result, input...); err != nil {
		return nil, err
	}
	p.Remarks = append(p.Remarks, p.Report.Remarks...)
	p.warnOfRemainders()
	return &p.review, nil
}

// commitEvent makes the previewed change, and redirects to the page of an address.
func (p *eventPreview) commitEvent(r *request, event people.Event, address string) (response, error) {
	result, err := p.send(r, event, service.WriteOptions{If: tables.IfPreview(p.Seen)})
	if err != nil {
		return response{}, err
	}
	return redirectWithDone("/person", url.Values{"address": {address}}, result.Index), nil
}

func (p *eventPreview) send(r *request, event people.Event, opts service.WriteOptions) (service.Result, error) {
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		result, err := r.Session.ChangePerson(ctx, event, opts)
		if err == nil {
			p.Report = result.Report
		}
		return result.Result, err
	})
}

// warnOfRemainders adds the warnings about what the change cannot end.
func (p *eventPreview) warnOfRemainders() {
	p.warnIfAny(&warning{
		Field:   "staying",
		Title:   "These entries stay, because you cannot change them here",
		Items:   describeStaying(p.Report),
		Confirm: "Change the others anyway",
	})
	p.warnIfAny(&warning{
		Field:   "undecided",
		Title:   "These entries stay, because the tables that you can read do not show whether they mean this person",
		Items:   describePlaces(p.Report.Undecided),
		Confirm: "I will have them checked",
	})
	p.warnIfAny(&warning{
		Field:   "accepted",
		Title:   "Mail for these addresses will not be rejected",
		Items:   p.Report.Accepted,
		Confirm: "Leave it at that",
	})
}

// describeStaying names the entries that stay, and marks those whose address ends nevertheless.
func describeStaying(report api.PersonReport) []string {
	texts := describePlaces(report.Staying)
	for i, at := range report.Staying {
		if slices.Contains(report.Ending, at.Key) && !slices.Contains(report.Accepted, at.Key) {
			texts[i] += " (the address ends nevertheless)"
		}
	}
	return texts
}

func describePlaces(places []api.Place) []string {
	var texts []string
	for _, at := range places {
		if at.Table == "" {
			texts = append(texts, at.Key+" in a pattern table, or in a table of the relay itself")
		} else {
			texts = append(texts, at.Key+" in "+at.Table)
		}
	}
	return texts
}
