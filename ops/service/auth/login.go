package auth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"postraft/ops/api"
)

// A session credential stands in for a token in a browser. It has the form
//
//	NAME:EXPIRY:SIGNATURE
//
// NAME is the name of the token, and EXPIRY a Unix time. SIGNATURE is an HMAC of both and of the
// token's stored hash, under a key that is derived from the cluster secret. Every node can therefore
// verify a credential without storing it, and the credential ends with its token, even if the name is
// used again. The key is needed because snapshots contain the hashes. A logout puts the session
// on a deny list; see Logouts.

// sessionKeyPurpose separates the signing key from the other keys of the cluster secret.
const sessionKeyPurpose = "console session"

var errSessionEnded = api.ReasonInvalidToken.Errorf("the session has ended")

// LogIn exchanges the secret of a token for a session credential that is valid for about lifetime.
// The errors are those of Authenticate.
func (v Verifier) LogIn(ctx context.Context, secret string, lifetime time.Duration) (credential string, err error) {
	caller, err := v.Authenticate(ctx, secret)
	if err != nil {
		return "", err
	}
	currentKey := v.sessionKeys()[0]
	return signSession(currentKey, caller.token.Name, v.chooseExpiry(caller.TokenID(), lifetime), caller.hash), nil
}

// chooseExpiry returns the expiry of a new session, in Unix time. Only the expiry tells the sessions of one token apart, and a logout
// in one browser should not end a session that another has started in the same second. So it is up to one percent early, at random.
func (v Verifier) chooseExpiry(token TokenID, lifetime time.Duration) int64 {
	maxEarly := max(int64(lifetime.Seconds())/100, 0)
	session := SessionID{Token: token, Expiry: v.Node.Now().Add(lifetime).Unix() - rand.Int64N(maxEarly+1)}
	logouts := v.Logouts()
	for logouts.Has(session) {
		session.Expiry++
	}
	return session.Expiry
}

// AuthenticateSession returns the caller to whom LogIn has issued a credential, on any node. If the
// credential or its token is no longer valid, the error has the kind api.NoToken.
func (v Verifier) AuthenticateSession(ctx context.Context, credential string) (Caller, error) {
	name, rest, _ := strings.Cut(credential, ":")
	expiryText, _, _ := strings.Cut(rest, ":")
	expiry, err := strconv.ParseInt(expiryText, 10, 64)
	if err != nil || v.Node.Now().Unix() >= expiry {
		return Caller{}, errSessionEnded
	}

	caller, err := v.verifyToken(ctx, name, func(stored storedToken) bool {
		return slices.ContainsFunc(v.sessionKeys(), func(key []byte) bool {
			return hmac.Equal([]byte(credential), []byte(signSession(key, name, expiry, stored.Hash)))
		})
	})
	if err != nil {
		return Caller{}, err
	}
	caller.session = SessionID{Token: caller.TokenID(), Expiry: expiry}
	if v.Logouts().Has(caller.session) {
		return Caller{}, errSessionEnded
	}
	return caller, nil
}

// Session returns the session with which the caller has authenticated.
func (c Caller) Session() SessionID {
	return c.session
}

// sessionKeys returns the key that signs credentials, followed by the others that are accepted while
// the cluster secret is being rotated.
func (v Verifier) sessionKeys() [][]byte {
	return v.Node.Secrets().DeriveKeys(sessionKeyPurpose)
}

// signSession returns the credential for a token's name and hash.
func signSession(key []byte, name string, expiry int64, tokenHash []byte) string {
	claims := fmt.Sprintf("%s:%d:", name, expiry)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(claims))
	mac.Write(tokenHash)
	return claims + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}
