package console

// The forms for an arrival, a departure and a change of name each submit one people.Event. This file previews the event with a dry run,
// and commits it only if it still has the effect that the user has seen.

import (
	"context"
	"net/url"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// An eventPreview is the part of a page that previews a people.Event, such as an arrival or a departure, and then carries it out.
type eventPreview struct {
	entriesPreview
	Report api.PersonReport
	intent people.Intent
}

// previewEvent fills in the preview. input identifies the fields that the event comes from.
func (p *eventPreview) previewEvent(r *request, event people.Event, input ...string) (*review, error) {
	*p = eventPreview{}
	result, err := p.send(r, event, service.WriteOptions{DryRun: true})
	if err != nil {
		return nil, err
	}
	return &p.review, p.showResult(r, result, people.Plan{PersonReport: p.Report, Intent: p.intent}, input...)
}

// commitEvent makes the previewed change, and redirects to the page of an address.
func (p *eventPreview) commitEvent(r *request, event people.Event, address string) (response, error) {
	result, err := p.send(r, event, service.WriteOptions{If: tables.IfPreview(p.Seen)})
	if err != nil {
		return response{}, err
	}
	return redirectWithDone("/person", url.Values{"address": {address}}, result.Index), nil
}

// send submits the event, and keeps its report for the page.
func (p *eventPreview) send(r *request, event people.Event, opts service.WriteOptions) (service.Result, error) {
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		result, err := r.desk().ChangePerson(ctx, event, opts)
		if err == nil {
			p.Report = result.Report
			p.intent = result.Intent
		}
		return result.Result, err
	})
}
