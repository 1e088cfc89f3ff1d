package gate

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"postraft/ops/service/auth"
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
func (g *Gate) identify(r *Request) (auth.Caller, error) {
	start := time.Now()
	caller, err := g.verifyCredential(r)
	delayRejection(start, err)
	return caller, err
}

// verifyCredential uses the first credential that a request has: a token, the word of the proxy, or a session.
//
// A proxy such as oauth2-proxy also forwards the bearer token of its login service. Beside the word of the proxy, that is ignored.
func (g *Gate) verifyCredential(r *Request) (auth.Caller, error) {
	service := g.config.Service
	person, err := g.config.Proxy.person(r.Header)
	switch {
	case r.Secret != "" && (person == "" || auth.HasFormOfSecret(r.Secret)):
		return service.Authenticate(r.Context(), r.Secret)
	case err != nil:
		return auth.Caller{}, err
	case person != "":
		return service.AuthenticatePerson(r.Context(), person)
	case r.SessionCredential != "":
		return service.AuthenticateSession(r.Context(), r.SessionCredential)
	default:
		return service.Authenticate(r.Context(), "")
	}
}

// LogIn exchanges a token for a value of Request.SessionCredential. It takes a second to reject a wrong token.
func (g *Gate) LogIn(ctx context.Context, secret string, lifetime time.Duration) (credential string, err error) {
	start := time.Now()
	credential, err = g.config.Service.LogIn(ctx, secret, lifetime)
	delayRejection(start, err)
	return credential, err
}

// LogOut ends the session of a credential on all nodes. It does nothing for a credential that is not valid.
func (g *Gate) LogOut(ctx context.Context, credential string) error {
	return g.config.Service.LogOut(ctx, credential)
}

// delayRejection waits for the rest of wrongTokenDelay if a verification that began at start has found a wrong
// token.
func delayRejection(start time.Time, err error) {
	if errors.Is(err, auth.ErrWrongToken) || errors.Is(err, errWrongProxySecret) {
		time.Sleep(wrongTokenDelay - time.Since(start))
	}
}
