package console

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"postraft/ops/api"
	"postraft/ops/console/wording"
)

// Every form that changes entries goes through previewOrCommit. A change takes two requests: the first shows a preview, and the second
// confirms it. Only the change of a single entry without a warning is saved at once. questions.go has the warnings, and confirmation.go
// what the page after the change says.
//
// The preview and the fields that it was computed from are one form, so whatever a person types after the preview is submitted too.
// Two hidden fields record what the person has seen: "previewed" identifies the input, and "seen" the changes. If either differs on
// submission, the console shows a new preview instead of saving something that nobody has seen.

var (
	errEditedInput = api.Errorf(api.Changed, "nothing was saved: you have edited the form since its preview. Review the new preview below")

	errOutdatedPreview = api.Errorf(api.Changed,
		"nothing was saved: somebody has changed these entries since your preview. Review the new preview below")
)

const errUnconfirmed = wording.FormError("Nothing was saved yet. Read each warning, and confirm it if the change is intended.")

// maxWarningItems limits the examples that one warning lists.
const maxWarningItems = 10

// A review is the part of a page that previews a change.
type review struct {
	Previewed string // identifies the input; see inputDigest
	Seen      string // identifies the changes; empty if there is no preview
	Warnings  []*warning

	// Refused is true if the change cannot be saved, whatever the person confirms.
	Refused bool

	// IsSingle is true if the change concerns one entry, which the form itself shows.
	IsSingle bool

	// Unchecked says what the search for problems has left out. That needs no confirmation. It may be nil.
	Unchecked *problemsView

	// Remarks are further sentences that need no confirmation. They share one box with Unchecked.
	Remarks []string

	// Lead has the sentences with which the preview opens, and Mail the details. Both may be empty if no mail is known to move.
	Lead string
	Mail []wording.MailRow
}

// A warning is one reason to think twice. It has a checkbox of its own, so that confirming it confirms nothing else.
type warning struct {
	Field   string // the name of the checkbox
	Title   string
	Confirm string // the label of the checkbox

	Items    []string
	More     int           // items that are not listed
	Problems *problemsView // may be nil

	Corrections []correction
	HandOver    *handOverOffer // nil except in a departure

	// These are explained in consequences.go.
	Consequences []*warning
	isMistake    bool
	subjects     [][]string // the addresses that each item concerns
}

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

	// commit makes the change, and redirects to a page that confirms it. If the change would differ from the last preview, the error has
	// the kind api.Changed.
	commit(r *request) (response, error)
}

// previewOrCommit shows the preview of a change. If the request confirms exactly that preview and all of its warnings, it makes
// the change instead.
func previewOrCommit(r *request, p proposal) (response, error) {
	current, err := p.preview(r)
	if err != nil || r.asksForPreview() {
		return show(p), err
	}
	if current.IsSingle && len(current.Warnings) == 0 {
		return commitProposal(r, p, current)
	}
	if !current.IsSingle && !r.followsPreview() {
		return show(p), nil
	}
	if err := current.checkConfirmed(r); err != nil {
		return show(p), err
	}
	return commitProposal(r, p, current)
}

// checkConfirmed returns an error unless the request confirms this very preview, and each of its warnings.
func (v *review) checkConfirmed(r *request) error {
	// Only a form with warnings or with editable input has the field "previewed".
	isEdited := r.PostForm.Has("previewed") && r.PostForm.Get("previewed") != v.Previewed
	isOutdated := r.PostForm.Get("seen") != v.Seen
	lacksTick := slices.ContainsFunc(v.Warnings, func(w *warning) bool { return !r.checked(w.Field) })
	switch {
	case v.IsSingle && (isEdited || isOutdated || !r.followsPreview()):
		return errUnconfirmed
	case isEdited:
		return errEditedInput
	case isOutdated:
		return errOutdatedPreview
	case lacksTick:
		return errUnconfirmed
	default:
		return nil
	}
}

// commitProposal makes a change that needs no further confirmation.
func commitProposal(r *request, p proposal, current *review) (response, error) {
	resp, err := p.commit(r)
	if err == nil {
		if current.Unchecked != nil {
			resp.location += "&unchecked"
		}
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

// redirectWithDone leads to a page, which confirms the change at a raft index.
func redirectWithDone(path string, query url.Values, index uint64) response {
	query.Set("done", strconv.FormatUint(index, 10))
	return redirectTo(path + "?" + query.Encode())
}

// inputDigest identifies the values of a form's fields.
func inputDigest(values ...string) string {
	hash := sha256.New()
	for _, value := range values {
		fmt.Fprintf(hash, "%d:%s", len(value), value)
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// asksForPreview reports whether the request only wants to see the change.
func (r *request) asksForPreview() bool {
	return !r.isPost() || r.PostForm.Has("preview") || r.PostForm.Has("correct")
}

// followsPreview reports whether the form comes from a page that has shown the change or its entry.
func (r *request) followsPreview() bool {
	return r.PostForm.Get("seen") != "" || r.PostForm.Has("previewed")
}
