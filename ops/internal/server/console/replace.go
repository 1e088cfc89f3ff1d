package console

import (
	"context"
	"fmt"
	"net/url"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/role"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// replacePage removes a departing person from all aliases, or puts a successor in their place.
type replacePage struct {
	tables.Replaced // the preview

	InputDigest string // identifies the two addresses
	Difference  difference
	Emptied     int // number of aliases that would have no recipient left
}

func (*replacePage) template() string { return "replace" }
func (*replacePage) title() string    { return "Remove or replace a recipient" }

// replaceRecipient shows the preview of a replacement. The preview's form carries a digest of the changes in the field
// "seen". If that is posted, the replacement is carried out, provided that it would still make the same changes.
func replaceRecipient(r *request) (response, error) {
	page := &replacePage{}
	replacement := tables.Replacement{
		Old:    r.field("old"),
		New:    r.field("new"),
		Remove: r.field("new") == "",
		Force:  r.checked("force"),
	}
	if replacement.Old == "" {
		return show(page), nil
	}
	if !replacement.Remove && !role.IsAddress(replacement.New) {
		return show(page), quotedFormError(replacement.New, notAnAddress)
	}

	page.InputDigest = inputDigest(replacement.Old, replacement.New)
	if !r.confirmsPreview() {
		return show(page), page.addPreview(r, replacement)
	}
	if r.editedSincePreview(page.InputDigest) {
		return page.previewAgain(r, replacement, errEditedInput)
	}
	replacement.IfDigest = r.PostForm.Get("seen")
	result, err := submitReplacement(r, replacement)
	if err == nil {
		return redirectTo(fmt.Sprintf("/search?q=%s&done=%d", url.QueryEscape(replacement.Old), result.Replaced.Index)), nil
	}

	// If the person can resolve the failure on the preview, it is shown again.
	if api.HasKind(err, api.Changed) {
		err = errOutdatedPreview
	} else if api.Classify(err).Reason != api.ReasonEmptyAlias {
		return show(page), err
	}
	return page.previewAgain(r, replacement, err)
}

// previewAgain shows a new preview, with the reason why the previous one was not saved.
func (p *replacePage) previewAgain(r *request, replacement tables.Replacement, reason error) (response, error) {
	if err := p.addPreview(r, replacement); err != nil {
		return show(p), err
	}
	return show(p), reason
}

// submitReplacement submits a replacement that is limited to the tables that Postfix uses for aliases.
func submitReplacement(r *request, replacement tables.Replacement) (service.Result, error) {
	roles := r.Session.Roles(r.Context())
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Replace(ctx, service.ReplaceRequest{Replacement: replacement, Roles: roles})
	})
}

// addPreview fills in the page from a dry run. The aliases that would be deleted are listed first, because they need a
// decision.
func (p *replacePage) addPreview(r *request, replacement tables.Replacement) error {
	replacement.DryRun = true
	replacement.IfDigest = ""
	result, err := submitReplacement(r, replacement)
	if err != nil {
		return err
	}
	p.Replaced = result.Replaced

	for _, entry := range p.Changes {
		if entry.Value == "" {
			p.Emptied++
			deletion := fsm.Change{Key: []byte(entry.Key), Old: []byte(entry.Old)}
			p.Difference.add(r, entry.Table, deletion, previewSize)
		}
	}
	for _, entry := range p.Changes {
		if entry.Value != "" {
			update := fsm.Change{Key: []byte(entry.Key), Old: []byte(entry.Old), New: []byte(entry.Value)}
			p.Difference.add(r, entry.Table, update, previewSize)
		}
	}
	return nil
}
