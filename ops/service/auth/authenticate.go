package auth

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// tokenCatchUpTimeout limits how long a node tries to catch up before it decides on a token that it
// does not know. It is long enough for an election.
const tokenCatchUpTimeout = 3 * time.Second

var (
	errTokenMissing = api.ReasonInvalidToken.Errorf("a token is required")

	errTokenUndecided = api.ReasonUnavailable.Errorf("the token cannot be verified, because this node is behind the cluster")

	// ErrWrongToken means that a credential matches no token. A server should delay its reply to slow
	// down guessing.
	ErrWrongToken error = api.ReasonInvalidToken.Errorf("the token is invalid or revoked")
)

// A Verifier identifies callers by the tokens in the tables of a node.
type Verifier struct {
	Node tables.Node

	// IsStale reports whether the node has no leader from which it could catch up.
	IsStale func() bool

	// Logouts returns the sessions that have been logged out, on any node.
	Logouts func() Logouts
}

// A tokenProof reports whether a client has shown that it holds a stored token.
type tokenProof func(stored storedToken) bool

// Authenticate returns the caller that holds a token. The secret has the form NAME.RANDOM. If it is
// missing, wrong or expired, the error has the kind api.NoToken.
func (v Verifier) Authenticate(ctx context.Context, secret string) (Caller, error) {
	if secret == "" {
		return Caller{}, errTokenMissing
	}
	// A token name may contain dots, but the random part does not.
	name, _, hasName := strings.CutLast(secret, ".")
	if !hasName {
		name = ""
	}

	return v.verifyToken(ctx, name, func(stored storedToken) bool {
		return subtle.ConstantTimeCompare(stored.Hash, stored.hashOf(secret)) == 1
	})
}

// AuthenticatePerson returns the caller for a person whom a reverse proxy has authenticated. The person has the rights of the token of
// that name. A mail address also matches in lower case, because login services keep it as it was typed.
func (v Verifier) AuthenticatePerson(ctx context.Context, name string) (Caller, error) {
	needsNoSecret := func(stored storedToken) bool { return !stored.NeedsSecret }
	caller, err := v.verifyToken(ctx, name, needsNoSecret)
	if errors.Is(err, ErrWrongToken) && strings.Contains(name, "@") && IsTokenName(name) && name != strings.ToLower(name) {
		caller, err = v.verifyToken(ctx, strings.ToLower(name), needsNoSecret)
	}
	switch {
	case errors.Is(err, ErrWrongToken):
		return Caller{}, Denied("you are logged in as %.200q, but no token has that name as its login", name).Because(api.ReasonInvalidToken)
	case api.HasKind(err, api.NoToken):
		// Asking for a token would not help, because the proxy's word counts.
		return Caller{}, Denied("%v", err).Because(api.ReasonInvalidToken)
	}
	caller.isProxied = err == nil
	return caller, err
}

// verifyToken returns the holder of the named token, if the proof holds for it.
//
// The token may have been created on another node a moment ago, so this node catches up before it
// rejects one. Anybody can trigger that, which is why it must not be a barrier: that is a write. A
// node without a leader decides from its own tables, as it does for lookups.
func (v Verifier) verifyToken(ctx context.Context, name string, proof tokenProof) (Caller, error) {
	if !IsTokenName(name) {
		return Caller{}, ErrWrongToken
	}
	caller, err := v.verifyLocally(name, proof)
	mayBeBehind := api.HasKind(err, api.NoToken) || errors.Is(err, dict.ErrRetry)
	if !mayBeBehind || v.IsStale() {
		return caller, err
	}

	ctx, cancel := context.WithTimeout(ctx, tokenCatchUpTimeout)
	defer cancel()
	// After a restart or a stall of its host, the node cannot read any token until the leader has confirmed its tables.
	if err := v.Node.WaitReady(ctx); err != nil {
		return Caller{}, errTokenUndecided
	}
	catchUpErr := v.Node.CatchUp(ctx)
	caller, err = v.verifyLocally(name, proof)
	if errors.Is(err, ErrWrongToken) && catchUpErr != nil && !v.IsStale() {
		return Caller{}, errTokenUndecided
	}
	return caller, err
}

// verifyLocally is like verifyToken, but uses this node's tables as they are.
func (v Verifier) verifyLocally(name string, proof tokenProof) (Caller, error) {
	stored, found, err := v.Node.Table(dict.TokenTable, fsm.WayUnknown).Lookup([]byte(name))
	if err != nil && !errors.Is(err, dict.ErrNoTable) {
		return Caller{}, err
	}
	var token storedToken
	if !found || json.Unmarshal(stored, &token) != nil || !proof(token) {
		return Caller{}, ErrWrongToken
	}
	if !token.Expires.IsZero() && v.Node.Now().After(token.Expires) {
		return Caller{}, api.ReasonInvalidToken.Errorf("the token %s expired at %s", token.Name, formatTime(token.Expires))
	}

	return Caller{kind: tokenHolder, token: token.public(), hash: token.Hash}, nil
}

// Reauthenticate returns an error if the token of a caller has expired, been revoked or got other rights since it was verified.
// Long-running streams call it before they send anything.
func (v Verifier) Reauthenticate(caller Caller) error {
	if caller.kind != tokenHolder {
		return nil
	}
	current, err := v.verifyLocally(caller.token.Name, func(stored storedToken) bool {
		return subtle.ConstantTimeCompare(stored.Hash, caller.hash) == 1
	})
	if err == nil && !haveSameRights(current.token, caller.token) {
		return api.Errorf(api.NoToken, "the rights of the token %s have changed; repeat the request", caller.token.Name)
	}
	return err
}

func haveSameRights(a, b api.Token) bool {
	return slices.Equal(a.Tables, b.Tables) && slices.Equal(a.Domains, b.Domains) && a.Write == b.Write && a.Admin == b.Admin &&
		a.Manage == b.Manage
}
