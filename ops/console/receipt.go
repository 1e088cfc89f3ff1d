package console

// The second request of a double click must show the same confirmation as the first, and may reach another node. This file converts a
// confirmation to a receipt in JSON, and back.

import "encoding/json"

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
		// Another node may have revoked the token. Barrier waits until this node has applied that, so that the list is current.
		if err := r.Session.Barrier(r.Context()); err != nil {
			return response{}, err
		}
		return showRevoked(r, saved.RevokedToken)
	default:
		return redirectTo(saved.Location), nil
	}
}
