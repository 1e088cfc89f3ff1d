package console

// A double click sends a form twice, and without JavaScript a page cannot prevent that. The browser shows only the second reply, which
// would say "already exists". This file runs the handler once, and gives both requests the same confirmation:
//
//  1. Each request gets a key. Two requests have the same key if their login, URL and fields are equal, including the random page ID.
//  2. The first request with a key runs the handler, and stores the confirmation as a receipt; see receipt.go.
//  3. The second request waits for the receipt, and repeats the confirmation. If nothing was saved, it runs the handler itself.
//  4. If the change has been reverted since, the request is no double click: somebody has gone back to the form. It starts again at
//     step 2 with a key that is derived from the old one, so a double click is recognized this time too.
//
// Package once does the waiting and stores the receipts, for the whole cluster.

import "context"

// handleOnce calls a handler, unless the request repeats a form that has just been saved. It then returns the same confirmation.
func (c *console) handleOnce(r *request, handle handler) (response, error) {
	if !r.PostForm.Has(pageIDField) {
		return handle(r)
	}

	// At the second click, the browser closes the first connection. If that canceled the change, its outcome would be unknown.
	restore := ignoreDisconnect(r)
	defer restore()

	var resp response
	var handlerErr error
	process := func() (receipt []byte) {
		resp, handlerErr = handle(r)
		if handlerErr != nil {
			return nil
		}
		return encodeReceipt(resp, r.Writer.Header().Values("Set-Cookie"))
	}
	for key := submissionKey(r); ; key = inputDigest(key) {
		encoded, err := c.config.Forms.Do(r.Context(), key, process)
		if err != nil {
			return response{}, err
		}
		if encoded == nil {
			return resp, handlerErr
		}
		earlier, err := decodeReceipt(encoded)
		if err != nil {
			return response{}, err
		}
		if !c.isOutdated(r, earlier) {
			return repeatConfirmation(r, earlier)
		}
	}
}

// repeatsOwnRevocation reports whether a request repeats the form with which a person has revoked their own token. The gate refuses that
// request, because the first click has ended the session.
func repeatsOwnRevocation(r *request) bool {
	if !isRevocation(r) || !r.PostForm.Has(pageIDField) {
		return false
	}
	savesNothing := func() []byte { return nil }
	encoded, err := r.config.Forms.Do(r.Context(), submissionKey(r), savesNothing)
	if err != nil || encoded == nil {
		return false
	}
	earlier, err := decodeReceipt(encoded)
	return err == nil && earlier.Location == "/login"
}

func isRevocation(r *request) bool {
	return r.URL.Path == "/people/revoke"
}

// ignoreDisconnect gives a request a context that ends only at the request's deadline, until the caller calls restore.
func ignoreDisconnect(r *request) (restore func()) {
	httpRequest := r.Request.Request
	deadline, _ := httpRequest.Context().Deadline() // The server sets a deadline for every request from the network.
	ctx, cancel := context.WithDeadline(context.WithoutCancel(httpRequest.Context()), deadline)
	r.Request.Request = httpRequest.WithContext(ctx)
	return func() {
		r.Request.Request = httpRequest
		cancel()
	}
}

// submissionKey returns a digest that only the requests of one submission share. It covers the caller's token and session, so that
// nobody else can get their receipt.
func submissionKey(r *request) string {
	session := ""
	if cookie, err := r.Cookie(SessionCookie); err == nil {
		session = cookie.Value
	}
	token := string(r.Session.Caller().TokenID())
	if isRevocation(r) {
		token = "" // The second click may no longer have a token, and this receipt contains no secret.
	}
	return inputDigest(token, session, r.URL.RequestURI(), r.PostForm.Encode())
}
