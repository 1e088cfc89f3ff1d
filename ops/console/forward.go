package console

import (
	"postraft/ops/api"
	"postraft/ops/helpdesk"
	"postraft/ops/helpdesk/people"
)

// forwardPage is the form for a holiday forward: a temporary alias, after which the address works as before.
type forwardPage struct {
	tableContext
	batchPreview
	lastDay

	Address  string
	To       string
	KeepCopy bool
	Note     string
}

func (*forwardPage) template() string { return "forward" }
func (*forwardPage) title() string    { return "Holiday forward" }

func forwardMail(r *request) (response, error) {
	page := &forwardPage{
		tableContext: newTableContext(r),
		lastDay:      readLastDay(r),
		Address:      r.corrected(r.field("address")),
		To:           r.corrected(r.field("to")),
		KeepCopy:     r.checked("keep_copy") || !r.isPost(),
		Note:         r.field("note"),
	}
	if !page.Purpose.List {
		return response{}, api.Errorf(api.Refused, "table %s is not a table of aliases", r.Table)
	}
	if !r.isPost() {
		return show(page), page.prepare(r)
	}
	return previewOrCommit(r, page)
}

// prepare completes the form before it is submitted. It returns an error if the form was opened for somebody who has left.
func (p *forwardPage) prepare(r *request) error {
	err := r.desk().WithPeople(r.Context(), func(directory *people.Directory) error {
		// A forward is usually saved without a preview, so the empty form has this remark.
		if directory.HasUnsearchableLists() {
			p.Remarks = []string{"The stand-in also gets the mail of the person's lists. " + people.UnsearchedLists}
		}
		return nil
	})
	if err != nil {
		return err
	}
	address, err := people.ParseAddress(p.Address)
	if err != nil {
		return nil // The address is still to be entered.
	}
	return r.desk().CheckHolidayAddress(r.Context(), address)
}

func (p *forwardPage) preview(r *request) (*review, error) {
	details, err := p.details(r)
	if err != nil {
		return nil, err
	}
	holiday := helpdesk.Holiday{Table: r.Table, Address: p.Address, To: p.To, KeepCopy: p.KeepCopy, Details: details}
	plan, err := r.desk().PlanHoliday(r.Context(), holiday)
	if err != nil {
		return nil, err
	}
	edit := plan.Edits[0]
	current, err := p.previewPlan(r, plan, string(edit.Key), string(edit.Value), p.Until, string(p.Zone))
	if err != nil {
		return nil, err
	}

	p.IsSingle = true
	return current, nil
}

func (p *forwardPage) commit(r *request) (response, error) {
	p.Zone.remember(r)
	return p.batchPreview.commit(r)
}
