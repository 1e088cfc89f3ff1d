package console

import (
	"context"
	"fmt"
	"net/url"

	"postraft/ops/internal/server/console/wording"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// replacePage removes a departing person from all aliases, or puts a successor in their place.
type replacePage struct {
	tables.Replacement // the input

	review
	Difference difference
	Skipped    []tables.Skipped
}

func (*replacePage) template() string { return "replace" }
func (*replacePage) title() string    { return "Remove or replace a recipient" }

// replaceRecipient shows the form, previews a replacement, or carries it out.
func replaceRecipient(r *request) (response, error) {
	page := &replacePage{}
	page.Old = r.field("old")
	page.New = r.corrected(r.field("new"))
	page.Remove = page.New == ""
	if page.Old == "" {
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

// send submits a replacement that is limited to the tables that Postfix uses for aliases. seen is empty for a dry run.
func (p *replacePage) send(r *request, seen string) (service.Result, error) {
	replacement := p.Replacement
	// The preview has its own warning about the aliases that this deletes.
	replacement.Force = true
	roles := r.Session.Roles(r.Context())
	opts := service.WriteOptions{DryRun: seen == "", If: tables.IfPreview(seen), OverrideSource: true}
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Replace(ctx, replacement, roles, opts)
	})
}

// preview lists the aliases that would be deleted first, because they need a decision.
func (p *replacePage) preview(r *request) (*review, error) {
	*p = replacePage{Replacement: p.Replacement}
	p.Previewed = inputDigest(p.Old, p.New)
	result, err := p.send(r, "")
	if err != nil {
		return nil, err
	}
	p.Seen = result.PreviewDigest()
	p.Skipped = result.Replaced.Skipped

	for table, change := range changedEntries(r, result) {
		if change.New == nil {
			p.Difference.add(r, table, change, previewSize)
		}
	}
	if emptied := p.Difference.Len(); emptied > 0 {
		p.Warnings = append(p.Warnings, &warning{
			Field:   "force",
			Title:   wording.Number(emptied) + " of them would have no recipient left",
			Items:   []string{"Enter a replacement above to keep them."},
			Confirm: "Delete the aliases that have no recipient left",
		})
	}
	for table, change := range changedEntries(r, result) {
		if change.New != nil {
			p.Difference.add(r, table, change, previewSize)
		}
	}
	err = p.addOutcome(r, result)
	p.askAboutFlaws()
	return &p.review, err
}

func (p *replacePage) commit(r *request) (response, error) {
	result, err := p.send(r, p.Seen)
	if err != nil {
		return response{}, err
	}
	return redirectTo(fmt.Sprintf("/search?q=%s&done=%d", url.QueryEscape(p.Old), result.Replaced.Index)), nil
}
