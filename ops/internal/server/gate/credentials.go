package gate

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"postraft/ops/internal/service"
)

// wrongTokenDelay slows down the guessing of tokens.
const wrongTokenDelay = time.Second

// bearerToken returns the token in the Authorization header, or "".
func bearerToken(r *http.Request) string {
	scheme, credentials, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(credentials)
}

// identify returns the caller of a remote request. It takes a second to reject a wrong credential.
func (g *Gate) identify(r *Request) (service.Caller, error) {
	start := time.Now()
	var caller service.Caller
	var err error
	if r.Secret == "" && r.SessionCredential != "" {
		caller, err = g.config.Service.AuthenticateSession(r.Context(), r.SessionCredential)
	} else {
		caller, err = g.config.Service.Authenticate(r.Context(), r.Secret)
	}
	delayRejection(start, err)
	return caller, err
}

// LogIn exchanges a token for a value of Request.SessionCredential. It takes a second to reject a wrong token.
func (g *Gate) LogIn(ctx context.Context, secret string, lifetime time.Duration) (credential string, err error) {
	start := time.Now()
	credential, err = g.config.Service.LogIn(ctx, secret, lifetime)
	delayRejection(start, err)
	return credential, err
}

// delayRejection waits for the rest of wrongTokenDelay if a verification that began at start has found a wrong
// token.
func delayRejection(start time.Time, err error) {
	if errors.Is(err, service.ErrWrongToken) {
		time.Sleep(wrongTokenDelay - time.Since(start))
	}
}
