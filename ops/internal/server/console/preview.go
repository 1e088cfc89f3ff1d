package console

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"postraft/ops/api"
)

// A preview and the fields that it was computed from are one form, so whatever a person types after the preview is
// submitted too. The hidden field "previewed" holds a digest of the original input. If the input differs, the console
// shows a new preview instead of saving something that nobody has seen.

var errEditedInput = api.Errorf(api.Changed, "nothing was saved: you have edited the form since its preview. Review the new preview below")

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
	return r.PostForm.Get("seen") != "" && !r.PostForm.Has("preview")
}

// editedSincePreview reports whether the submitted input, given by its digest, differs from the previewed one. A form
// without that field comes from a node of version 1.1, and has no editable input.
func (r *request) editedSincePreview(digest string) bool {
	return r.PostForm.Has("previewed") && r.PostForm.Get("previewed") != digest
}
