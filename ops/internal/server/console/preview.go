package console

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"postraft/ops/api"
	"postraft/ops/internal/server/console/wording"
)

// A change of several entries takes two requests. The first shows a preview, and the second confirms it.
//
// The preview and the fields that it was computed from are one form, so whatever a person types after the preview is submitted too.
// Two hidden fields record what the person has seen: "previewed" identifies the input, and "seen" the changes. If either differs on
// submission, the console shows a new preview instead of saving something that nobody has seen.

var (
	errEditedInput = api.Errorf(api.Changed, "nothing was saved: you have edited the form since its preview. Review the new preview below")

	errOutdatedPreview = api.Errorf(api.Changed,
		"nothing was saved: somebody has changed these entries since your preview. Review the new preview below")
)

const errUnconfirmed = wording.FormError("Nothing was saved yet. Read each warning below, and confirm it if the change is intended.")

// maxWarningItems limits the examples that one warning lists.
const maxWarningItems = 10

// A review is the part of a page that previews a change.
type review struct {
	Previewed string // identifies the input; see inputDigest
	Seen      string // identifies the changes; empty if there is no preview
	Warnings  []*warning

	// Refused is true if the change cannot be saved, whatever the person confirms.
	Refused bool
}

// A warning is one reason to think twice. It has a checkbox of its own, so that confirming it confirms nothing else.
type warning struct {
	Field   string // the name of the checkbox
	Title   string
	Confirm string // the label of the checkbox

	Items    []string
	More     int           // items that are not listed
	Problems *problemsView // may be nil
}

// add lists one more example.
func (w *warning) add(item string) {
	if len(w.Items) == maxWarningItems {
		w.More++
		return
	}
	w.Items = append(w.Items, item)
}

// warnIfAny adds a warning, unless it lists nothing.
func (v *review) warnIfAny(w *warning) {
	if len(w.Items) > 0 {
		v.Warnings = append(v.Warnings, w)
	}
}

// A proposal is a page that previews a change before it makes it.
type proposal interface {
	page

	// preview fills in the page from a dry run, and returns the page's review. It may be called more than once.
	preview(r *request) (*review, error)

	// commit makes the change. If it would differ from the one that seen identifies, the error has the kind api.Changed.
	commit(r *request, seen string) (response, error)
}

// previewOrCommit shows the preview of a change. If the request confirms exactly that preview and all of its warnings, it makes
// the change instead.
func previewOrCommit(r *request, p proposal) (response, error) {
	current, err := p.preview(r)
	if err != nil || !r.confirmsPreview() {
		return show(p), err
	}
	switch {
	case r.editedSincePreview(current.Previewed):
		return show(p), errEditedInput
	case r.PostForm.Get("seen") != current.Seen:
		return show(p), errOutdatedPreview
	}
	for _, w := range current.Warnings {
		if !r.checked(w.Field) {
			return show(p), errUnconfirmed
		}
	}
	return commitProposal(r, p, current.Seen)
}

// commitProposal makes a change that needs no further confirmation.
func commitProposal(r *request, p proposal, seen string) (response, error) {
	resp, err := p.commit(r, seen)
	if err == nil {
		return resp, nil
	}
	if !api.HasKind(err, api.Changed) {
		return show(p), err
	}
	if _, err := p.preview(r); err != nil {
		return show(p), err
	}
	return show(p), errOutdatedPreview
}

// inputDigest identifies the values of a form's fields.
func inputDigest(values ...string) string {
	hash := sha256.New()
	for _, value := range values {
		fmt.Fprintf(hash, "%d:%s", len(value), value)
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// confirmsPreview reports whether the request asks to save, rather than for a preview.
func (r *request) confirmsPreview() bool {
	return r.PostForm.Get("seen") != "" && !r.PostForm.Has("preview") && !r.PostForm.Has("correct")
}

// editedSincePreview reports whether the submitted input, given by its digest, differs from the previewed one. A form
// without that field comes from a node of version 1.1, and has no editable input.
func (r *request) editedSincePreview(digest string) bool {
	return r.PostForm.Has("previewed") && r.PostForm.Get("previewed") != digest
}
