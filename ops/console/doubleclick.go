package console

// A double click sends a form twice, and without JavaScript a page cannot prevent that. This file makes both requests get the same
// confirmation; package once has the mechanism.
//
// Two requests count as one submission if they come from the same login and the same page, and have the same fields. To tell pages apart,
// the forms of each carry a random ID. So somebody who opens a form again, and enters the same name, is still told that it exists.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"regexp"
)

// pageIDField is the hidden field with the ID of the page that a form comes from.
const pageIDField = "page_id"

// postFormTag matches the start tag of a form that is sent with POST. It cannot match data, because html/template escapes every "<" in that.
var postFormTag = regexp.MustCompile(`<form [^>]*method="post"[^>]*>`)

// withPageID adds a new ID to all such forms of a page.
func withPageID(page []byte) []byte {
	field := `<input type="hidden" name="` + pageIDField + `" value="` + rand.Text() + `">`
	return postFormTag.ReplaceAll(page, []byte("${0}"+field))
}

// A receipt has what is needed to repeat the confirmation of a saved form, on any node. One of the first three fields is set.
type receipt struct {
	Location     string     `json:"location,omitempty"`
	CreatedToken *tokenPage `json:"created_token,omitempty"`
	RevokedToken string     `json:"revoked_token,omitempty"`

	Cookies []string `json:"cookies,omitempty"` // the values of Set-Cookie, which the browser has ignored in the first reply
}

// handleOnce calls a handler, unless the request repeats a form that has just been saved. It then returns the same confirmation.
func (c *console) handleOnce(r *request, handle handler) (response, error) {
	if !r.PostForm.Has(pageIDField) {
		return handle(r)
	}

	// The browser closes the first connection. If that canceled the change, its outcome would be unknown.
	deadline, _ := r.Context().Deadline() // The gate sets one for every remote request.
	ctx, cancel := context.WithDeadline(context.WithoutCancel(r.Context()), deadline)
	defer cancel()
	original := r.Request.Request
	r.Request.Request = original.WithContext(ctx)
	defer func() { r.Request.Request = original }()

	var resp response
	var handlerErr error
	earlier, err := c.config.Forms.Do(ctx, submissionKey(r), func() []byte {
		resp, handlerErr = handle(r)
		if handlerErr != nil {
			return nil
		}
		return encodeReceipt(r, resp)
	})
	if err != nil {
		return response{}, err
	}
	if earlier != nil {
		return repeatConfirmation(r, earlier)
	}
	return resp, handlerErr
}

// submissionKey returns a digest that only the requests of one submission share. It covers the caller's token and session, so that
// nobody else can get their receipt.
func submissionKey(r *request) string {
	session := ""
	if cookie, err := r.Cookie(SessionCookie); err == nil {
		session = cookie.Value
	}
	return inputDigest(string(r.Session.Caller().TokenID()), session, r.URL.RequestURI(), r.PostForm.Encode())
}

// encodeReceipt returns the receipt for a response, or nil if that confirms no change, as a preview does not.
func encodeReceipt(r *request, resp response) []byte {
	saved := receipt{Location: resp.location, Cookies: r.Writer.Header().Values("Set-Cookie")}
	switch page := resp.page.(type) {
	case tokenPage:
		saved.CreatedToken = &page
	case tokensPage:
		saved.RevokedToken = page.Revoked
	}
	if saved.Location == "" && saved.CreatedToken == nil && saved.RevokedToken == "" {
		return nil
	}
	encoded, err := json.Marshal(saved)
	if err != nil {
		return nil // A second request is then processed by itself.
	}
	return encoded
}

// repeatConfirmation returns the response that a receipt stands for.
func repeatConfirmation(r *request, encoded []byte) (response, error) {
	var saved receipt
	if err := json.Unmarshal(encoded, &saved); err != nil {
		return response{}, err
	}
	for _, cookie := range saved.Cookies {
		r.Writer.Header().Add("Set-Cookie", cookie)
	}
	switch {
	case saved.CreatedToken != nil:
		return show(*saved.CreatedToken), nil
	case saved.RevokedToken != "":
		// Another node may have revoked the token, and the list must no longer have it.
		if err := r.Session.Barrier(r.Context()); err != nil {
			return response{}, err
		}
		return showRevoked(r, saved.RevokedToken)
	default:
		return redirectTo(saved.Location), nil
	}
}
