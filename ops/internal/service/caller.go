package service

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

type callerKind int

const (
	anonymous   callerKind = iota // has no rights
	operator                      // root or the agent's user on this host; has all rights
	job                           // a task of the agent itself; has all rights
	tokenHolder                   // has the rights of its token
)

// A Caller is whoever asks for an operation. The zero value is anonymous and has no rights.
type Caller struct {
	kind   callerKind
	token  api.Token // of a tokenHolder
	secret string    // with which a tokenHolder has authenticated
}

// Operator returns the caller for a local user whose identity the server has verified.
func Operator() Caller {
	return Caller{kind: operator}
}

// Job returns the caller for a background task of the agent.
func Job() Caller {
	return Caller{kind: job}
}

// Token returns the caller's token, without its hash. ok is false for callers that have none.
func (c Caller) Token() (token api.Token, ok bool) {
	return c.token, c.kind == tokenHolder
}

// IsAnonymous reports whether the caller has not authenticated.
func (c Caller) IsAnonymous() bool {
	return c.kind == anonymous
}

// hasAllRights reports whether the caller is an operator or a job.
func (c Caller) hasAllRights() bool {
	return c.kind == operator || c.kind == job
}

// hasDomains reports whether the caller is restricted to the keys of some domains.
func (c Caller) hasDomains() bool {
	return len(c.token.Domains) > 0
}

// isRestricted reports whether the caller is restricted to some tables or domains.
func (c Caller) isRestricted() bool {
	return len(c.token.Tables) > 0 || c.hasDomains()
}

var (
	errTokenMissing = api.Errorf(api.NoToken, "a token is required").Because(api.ReasonInvalidToken)

	// ErrWrongToken means that a secret matches no token. A server should delay its reply to slow
	// down guessing.
	ErrWrongToken error = api.Errorf(api.NoToken, "the token is invalid or revoked").Because(api.ReasonInvalidToken)
)

// Authenticate returns the caller that holds a token. The secret has the form NAME.RANDOM. If it is
// missing, wrong or expired, the error has the kind api.NoToken.
func (s *Service) Authenticate(secret string) (Caller, error) {
	if secret == "" {
		return Caller{}, errTokenMissing
	}
	// A token name may contain dots, but the random part does not.
	separator := strings.LastIndexByte(secret, '.')
	name := secret[:max(separator, 0)]

	stored, found, err := s.node.Table(dict.TokenTable, fsm.WayUnknown).Lookup([]byte(name))
	if err != nil && !errors.Is(err, dict.ErrNoTable) {
		return Caller{}, err
	}
	var token api.Token
	if !found || json.Unmarshal(stored, &token) != nil {
		return Caller{}, ErrWrongToken
	}
	if subtle.ConstantTimeCompare(token.Hash, hashSecret(token, secret)) != 1 {
		return Caller{}, ErrWrongToken
	}
	if !token.Expires.IsZero() && time.Now().After(token.Expires) {
		return Caller{}, api.Errorf(api.NoToken, "the token %s expired at %s", token.Name, formatTime(token.Expires)).
			Because(api.ReasonInvalidToken)
	}

	token.Hash = nil
	return Caller{kind: tokenHolder, token: token, secret: secret}, nil
}

// reauthenticate returns an error if the caller's token has expired or been revoked since the session
// began. Long-running streams call it before they send anything.
func (s *Session) reauthenticate() error {
	if s.caller.kind != tokenHolder {
		return nil
	}
	_, err := s.service.Authenticate(s.caller.secret)
	return err
}

// hashSecret returns the hash that is stored for a token's secret.
//
// The hash of a token with domains is one byte longer. A relay that is too old to know about domains
// therefore rejects such a token, instead of granting it all keys.
func hashSecret(token api.Token, secret string) []byte {
	hash := sha256.Sum256([]byte(secret))
	if len(token.Domains) > 0 {
		return append(hash[:], 'd')
	}
	return hash[:]
}

// formatTime formats a time for an error message.
func formatTime(t time.Time) string {
	return t.UTC().Format(time.RFC3339)
}
