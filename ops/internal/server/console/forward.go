package console

import (
	"fmt"
	"slices"

	"postraft/ops/api"
	"postraft/ops/internal/server/console/wording"
	"postraft/ops/internal/service"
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

// forwardMail shows the form, or saves the forward.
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
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

func (p *forwardPage) preview(r *request) (*review, error) {
	details, err := p.details(r)
	if err != nil {
		return nil, err
	}
	holiday := service.Holiday{Table: r.Table, Address: p.Address, To: p.To, KeepCopy: p.KeepCopy, Details: details}
	plan, err := r.Session.PlanHoliday(r.Context(), holiday)
	if err != nil {
		return nil, err
	}
	edit := plan.Edits[0]
	current, err := p.previewPlan(r, plan, string(edit.Key), string(edit.Value), p.Until, string(p.Zone))
	if err != nil {
		return nil, err
	}

	p.IsSingle = true
	// Other forms create temporary addresses on purpose, as for a trade fair.
	p.ask(question{
		caution:  api.TemporaryAddress,
		field:    "unknown_address",
		title:    "This address does not exist. Is it mistyped?",
		confirm:  "Create it until the last day",
		describe: func(effect api.Effect) string { return effect.Address },
	})
	if plan.MissedMailbox != "" {
		missed := &warning{Field: "mailbox", Title: "This is not the person's mailbox", Confirm: "Forward only this address"}
		missed.add(fmt.Sprintf("%s is an alias. Mail for %s would not be forwarded.", edit.Key, plan.MissedMailbox))
		missed.offerCorrection(r, p.Address, plan.MissedMailbox)
		p.Warnings = slices.Insert(p.Warnings, 0, missed)
	}
	p.warnIfAny(&warning{
		Field:   "namesakes",
		Title:   "This forward may also take a colleague's mail",
		Items:   plan.Remarks,
		Confirm: "Forward the mail anyway",
	})
	item := r.Session.Item(edit.Table, edit.Key)
	if item.IsTemporary() && p.Entries > 0 {
		p.Warnings = append(p.Warnings, &warning{
			Field:   "replace",
			Title:   "This address already has a forward",
			Items:   []string{fmt.Sprintf("Its mail already goes to %.200s until %s.", item.Temporary.Value, wording.Time(item.Expires))},
			Confirm: "Replace that forward",
		})
	}
	return current, nil
}

func (p *forwardPage) commit(r *request) (response, error) {
	p.Zone.remember(r)
	return p.commitToEntry(r)
}
