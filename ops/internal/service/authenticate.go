package service

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// tokenCatchUpTimeout limits how long a node tries to catch up before it decides on a token that it
// does not know. It is long enough for an election.
const tokenCatchUpTimeout = electionGrace

var (
	errTokenMissing = api.Errorf(api.NoToken, "a token is required").Because(api.ReasonInvalidToken)

	errTokenUndecided = api.Errorf(api.Retry, "the token cannot be verified, because this node is behind the cluster").
				Because(api.ReasonUnavailable)

	// ErrWrongToken means that a credential matches no token. A server should delay its reply to slow
	// down guessing.
	ErrWrongToken error = api.Errorf(api.NoToken, "the token is invalid or revoked").Because(api.ReasonInvalidToken)
)

// A tokenProof reports whether a client has shown that it holds a stored token.
type tokenProof func(stored api.Token) bool

// Authenticate returns the caller that holds a token. The secret has the form NAME.RANDOM. If it is
// missing, wrong or expired, the error has the kind api.NoToken.
func (s *Service) Authenticate(ctx context.Context, secret string) (Caller, error) {
	if secret == "" {
		return Caller{}, errTokenMissing
	}
	// A token name may contain dots, but the random part does not.
	separator := strings.LastIndexByte(secret, '.')
	name := secret[:max(separator, 0)]

	return s.verifyToken(ctx, name, func(stored api.Token) bool {
		return subtle.ConstantTimeCompare(stored.Hash, hashSecret(stored, secret)) == 1
	})
}

// verifyToken returns the holder of the named token, if the proof holds for it.
//
// The token may have been created on another node a moment ago, so this node catches up before it
// rejects one. Anybody can trigger that, which is why it must not be a barrier: that is a write. A
// node without a leader decides from its own tables, as it does for lookups.
func (s *Service) verifyToken(ctx context.Context, name string, proof tokenProof) (Caller, error) {
	if dict.CheckTableName(name) != nil {
		return Caller{}, ErrWrongToken
	}
	caller, err := s.verifyLocally(name, proof)
	if !api.HasKind(err, api.NoToken) || s.isStale() {
		return caller, err
	}

	ctx, cancel := context.WithTimeout(ctx, tokenCatchUpTimeout)
	defer cancel()
	catchUpErr := s.node.Node.CatchUp(ctx)
	caller, err = s.verifyLocally(name, proof)
	if errors.Is(err, ErrWrongToken) && catchUpErr != nil && !s.isStale() {
		return Caller{}, errTokenUndecided
	}
	return caller, err
}

// isStale reports whether this node has no leader from which it could catch up.
func (s *Service) isStale() bool {
	_, stale := s.Session(Caller{}).Staleness()
	return stale
}

// verifyLocally is like verifyToken, but uses this node's tables as they are.
func (s *Service) verifyLocally(name string, proof tokenProof) (Caller, error) {
	stored, found, err := s.node.Table(dict.TokenTable, fsm.WayUnknown).Lookup([]byte(name))
	if err != nil && !errors.Is(err, dict.ErrNoTable) {
		return Caller{}, err
	}
	var token api.Token
	if !found || json.Unmarshal(stored, &token) != nil || !proof(token) {
		return Caller{}, ErrWrongToken
	}
	if !token.Expires.IsZero() && s.node.Now().After(token.Expires) {
		return Caller{}, api.Errorf(api.NoToken, "the token %s expired at %s", token.Name, formatTime(token.Expires)).
			Because(api.ReasonInvalidToken)
	}

	hash := token.Hash
	token.Hash = nil
	return Caller{kind: tokenHolder, token: token, hash: hash}, nil
}

// reauthenticate returns an error if the caller's token has expired or been revoked since the session
// began. Long-running streams call it before they send anything.
func (s *Session) reauthenticate() error {
	if s.caller.kind != tokenHolder {
		return nil
	}
	_, err := s.service.verifyLocally(s.caller.token.Name, func(stored api.Token) bool {
		return subtle.ConstantTimeCompare(stored.Hash, s.caller.hash) == 1
	})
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
