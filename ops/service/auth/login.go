package auth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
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
// used again. The key is needed because snapshots contain the hashes.

// sessionKeyPurpose separates the signing key from the other keys of the cluster secret.
const sessionKeyPurpose = "console session"

var errSessionEnded = api.Errorf(api.NoToken, "the session has ended").Because(api.ReasonInvalidToken)

// LogIn exchanges the secret of a token for a session credential that is valid for lifetime. The
// errors are those of Authenticate.
func (v Verifier) LogIn(ctx context.Context, secret string, lifetime time.Duration) (credential string, err error) {
	caller, err := v.Authenticate(ctx, secret)
	if err != nil {
		return "", err
	}
	currentKey := v.sessionKeys()[0]
	return signSession(currentKey, caller.token.Name, v.Node.Now().Add(lifetime).Unix(), caller.hash), nil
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

	return v.verifyToken(ctx, name, func(stored storedToken) bool {
		return slices.ContainsFunc(v.sessionKeys(), func(key []byte) bool {
			return hmac.Equal([]byte(credential), []byte(signSession(key, name, expiry, stored.Hash)))
		})
	})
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
