package console

// This file previews a list of edits with a dry run, and then commits them atomically. The commit is conditional on the digest of the dry
// run, so it fails if the edits would now have another effect.

import (
	"context"
	"net/url"

	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// A batchPreview is an entriesPreview for a list of edits, which it then makes atomically.
type batchPreview struct {
	entriesPreview

	edits  []tables.Edit
	digest string // of the dry run
}

// previewPlan fills in the preview. input identifies the fields that the plan comes from.
func (p *batchPreview) previewPlan(r *request, plan people.Plan, input ...string) (*review, error) {
	*p = batchPreview{edits: plan.Edits}
	result, err := r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Batch(ctx, plan.Edits, service.WriteOptions{DryRun: true, SkipEffects: true})
	})
	if err != nil {
		return nil, err
	}
	p.digest = result.PreviewDigest()
	return &p.review, p.showResult(r, result, plan, input...)
}

// commitEdits makes the previewed edits, and redirects to a page that confirms them.
func (p *batchPreview) commitEdits(r *request, path string, query url.Values) (response, error) {
	result, err := r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Batch(ctx, p.edits, service.WriteOptions{If: tables.IfPreview(p.digest)})
	})
	if err != nil {
		return response{}, err
	}
	return redirectWithDone(path, query, result.Index), nil
}

// commit is commitEdits for a form that leads to the entry of its first edit. Any other form has its own commit.
func (p *batchPreview) commit(r *request) (response, error) {
	first := p.edits[0]
	return p.commitEdits(r, "/tables/"+first.Table+"/entry", url.Values{"key": {string(first.Key)}})
}
