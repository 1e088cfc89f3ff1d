package console

import (
	"context"
	"fmt"
	"net/url"

	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// replacePage removes a recipient from all aliases in every spelling, or puts a successor in their place.
type replacePage struct {
	tables.Replacement // the input

	entriesPreview
	Staying []string // see helpdesk.ReplaceResult

	unsearched []string // sentences
	intent     people.Intent
}

func (*replacePage) template() string { return "replace" }
func (*replacePage) title() string    { return "Remove or replace a recipient" }

func replaceRecipient(r *request) (response, error) {
	page := &replacePage{}
	page.Old = r.corrected(r.field("old"))
	page.New = r.corrected(r.field("new"))
	page.Remove = page.New == ""
	if page.Old == "" {
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

// send submits the replacement. seen is empty for a dry run.
func (p *replacePage) send(r *request, seen string) (service.Result, error) {
	replacement := p.Replacement
	// The preview asks about the aliases that this deletes.
	replacement.Force = true
	opts := service.WriteOptions{DryRun: seen == "", SkipEffects: true, If: tables.IfPreview(seen), OverrideSource: true}
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		result, err := r.desk().ReplacePerson(ctx, replacement, opts)
		p.Staying = result.Staying
		p.unsearched = result.Remarks
		p.intent = result.Intent
		return result.Result, err
	})
}

func (p *replacePage) preview(r *request) (*review, error) {
	*p = replacePage{Replacement: p.Replacement}
	result, err := p.send(r, "")
	if err != nil {
		return nil, err
	}
	plan := people.Plan{Intent: p.intent}
	plan.Remarks = p.unsearched
	for _, skipped := range result.Replaced.Skipped {
		const format = "The address stays in %s of the entries of %s: %s."
		plan.Remarks = append(plan.Remarks, fmt.Sprintf(format, wording.Number(skipped.Entries), skipped.Table, skipped.Why))
	}
	for _, address := range p.Staying {
		plan.Staying = append(plan.Staying, api.Place{Key: address})
	}
	return &p.review, p.showResult(r, result, plan, p.Old, p.New)
}

func (p *replacePage) commit(r *request) (response, error) {
	result, err := p.send(r, p.Seen)
	if err != nil {
		return response{}, err
	}
	return redirectTo(fmt.Sprintf("/search?q=%s&done=%d", url.QueryEscape(p.Old), result.Replaced.Index)), nil
}
