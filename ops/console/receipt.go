package console

// The second request of a double click must show the same confirmation as the first, and may reach another node. This file converts a
// confirmation to a receipt in JSON, and back. It also decides whether a receipt is still true.

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"postraft/ops/api"
)

// A receipt is the stored form of a confirmation. Most confirmations are redirects. The two pages about tokens are not.
type receipt struct {
	// One of these three fields is set.
	Location     string     `json:"location,omitempty"`      // the target of a redirect
	CreatedToken *tokenPage `json:"created_token,omitempty"` // the page that shows the secret of a new token
	RevokedToken string     `json:"revoked_token,omitempty"` // the token that the list of tokens reports as revoked

	// Cookies are the values of Set-Cookie. They are repeated because the browser discards the reply to the first click.
	Cookies []string `json:"cookies,omitempty"`
}

// encodeReceipt returns the receipt for a response. It returns nil if the response confirms no change, such as a preview.
func encodeReceipt(resp response, cookies []string) []byte {
	saved := receipt{Location: resp.location, Cookies: cookies}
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

func decodeReceipt(encoded []byte) (receipt, error) {
	var saved receipt
	if err := json.Unmarshal(encoded, &saved); err != nil {
		return receipt{}, fmt.Errorf("decode the receipt of a form: %w", err)
	}
	return saved, nil
}

// isOutdated reports whether a later change has made a confirmation untrue. If that is not known, the confirmation counts as true.
func (c *console) isOutdated(r *request, saved receipt) bool {
	switch {
	case saved.CreatedToken != nil:
		_, err := c.gate.LogIn(r.Context(), saved.CreatedToken.Secret, 0) // This only verifies the secret, since a login stores nothing.
		return api.HasKind(err, api.NoToken)
	case saved.RevokedToken != "":
		return hasToken(r, saved.RevokedToken)
	default:
		return confirmsOvertakenChange(r, saved.Location)
	}
}

// hasToken reports whether a token is known to exist. It first waits until this node has applied the changes of the other nodes.
func hasToken(r *request, name string) bool {
	if err := r.Session.Barrier(r.Context()); err != nil {
		return false
	}
	tokens, err := r.Session.Tokens()
	return err == nil && slices.ContainsFunc(tokens, func(token api.Token) bool { return token.Name == name })
}

// confirmsOvertakenChange reports whether the target of a redirect confirms a change whose entries have been changed again since.
func confirmsOvertakenChange(r *request, location string) bool {
	target, err := url.Parse(location)
	if err != nil {
		return false
	}
	index, err := strconv.ParseUint(target.Query().Get("done"), 10, 64)
	if err != nil {
		return false
	}
	records, err := r.desk().RecordsAt(index)
	if err != nil {
		return false // This node has not applied the change yet.
	}
	return newChangeView(r, records, 0).Overtaken || isTableOvertaken(r, records)
}

// repeatConfirmation returns the response that a receipt stands for.
func repeatConfirmation(r *request, saved receipt) (response, error) {
	for _, cookie := range saved.Cookies {
		r.Writer.Header().Add("Set-Cookie", cookie)
	}
	switch {
	case saved.CreatedToken != nil:
		return show(*saved.CreatedToken), nil
	case saved.RevokedToken != "":
		// Another node may have revoked the token. Barrier waits until this node has applied that, so that the list is current.
		if err := r.Session.Barrier(r.Context()); err != nil {
			return response{}, err
		}
		return showRevoked(r, saved.RevokedToken)
	default:
		return redirectTo(saved.Location), nil
	}
}
