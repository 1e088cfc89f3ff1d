package console

// A double click sends a form twice, and without JavaScript a page cannot prevent that. The browser shows only the second reply, which
// would say "already exists". This file runs the handler once, and gives both requests the same confirmation:
//
//  1. Each request gets a key. Two requests have the same key if their login, URL and fields are equal, including the random page ID.
//  2. The first request with a key runs the handler. If that succeeds, its confirmation is stored under the key, as a receipt.
//  3. The second request waits for the first, and replays the receipt. If there is none, it runs the handler itself.
//
// Not every repetition is a double click. Somebody may add an alias, undo that, go back to the form, and send it again. The receipt is
// then outdated, and the request starts again at step 2 with the next key.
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

	key := submissionKey(r)
	for {
		resp, earlier, err := c.handleOrFindReceipt(r, key, handle)
		if earlier == nil {
			return resp, err
		}
		if !c.isOutdated(r, *earlier) {
			return repeatConfirmation(r, *earlier)
		}
		key = nextSubmissionKey(key)
	}
}

// handleOrFindReceipt returns the receipt of an earlier request with the same key. If there is none, it runs the handler, stores its
// receipt, and returns the handler's results. earlier is nil then, and after any error.
func (c *console) handleOrFindReceipt(r *request, key string, handle handler) (resp response, earlier *receipt, err error) {
	var handlerErr error
	runHandler := func() (receiptToStore []byte) {
		resp, handlerErr = handle(r)
		if handlerErr != nil {
			return nil
		}
		return encodeReceipt(resp, r.Writer.Header().Values("Set-Cookie"))
	}

	// Do either returns a stored receipt, or calls runHandler and returns nil.
	stored, err := c.config.Forms.Do(r.Context(), key, runHandler)
	if err != nil {
		return response{}, nil, err
	}
	if stored == nil {
		return resp, nil, handlerErr
	}
	decoded, err := decodeReceipt(stored)
	if err != nil {
		return response{}, nil, err
	}
	return response{}, &decoded, nil
}

// nextSubmissionKey returns the key that replaces one with an outdated receipt. It is a hash of the old key, so both requests of a
// double click arrive at the same new key.
func nextSubmissionKey(key string) string {
	return inputDigest(key)
}

// repeatsOwnRevocation reports whether a request is the second click on the button that revokes the caller's own token. The first click
// has ended the session, so the second fails authentication and never reaches handleOnce.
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
	httpRequest := r.Request.Request                // the *http.Request that r embeds, two levels down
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
