package service

import (
	"context"
	"sync"
	"time"

	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
)

// verifier returns what identifies the callers of this node.
func (s *Service) verifier() auth.Verifier {
	return auth.Verifier{Node: s.node, IsStale: s.isStale, Logouts: s.logouts}
}

func (s *Service) isStale() bool {
	_, isStale := s.Session(auth.Caller{}).Staleness()
	return isStale
}

// lazyUsage returns a function that reads the configurations of Postfix at its first call. Most decisions do not need them.
func (s *Service) lazyUsage() func() catalog.Usage {
	return sync.OnceValue(func() catalog.Usage {
		return s.config.Relays.Usage(context.Background()) // Usage has a time limit of its own.
	})
}

// rightsOf returns the rights of a caller.
func (s *Service) rightsOf(caller auth.Caller, usage func() catalog.Usage) auth.Rights {
	return auth.RightsOf(caller, s.node, func(table string) []catalog.Use { return catalog.WithPastPasswordUses(usage(), table) })
}

// Authenticate returns the caller that holds a token; see auth.Verifier.
func (s *Service) Authenticate(ctx context.Context, secret string) (auth.Caller, error) {
	return s.recordUse(s.verifier().Authenticate(ctx, secret))
}

// AuthenticatePerson returns the caller for a person whom a reverse proxy has authenticated; see auth.Verifier.
func (s *Service) AuthenticatePerson(ctx context.Context, name string) (auth.Caller, error) {
	return s.recordUse(s.verifier().AuthenticatePerson(ctx, name))
}

// LogIn exchanges the secret of a token for a session credential; see auth.Verifier.
func (s *Service) LogIn(ctx context.Context, secret string, lifetime time.Duration) (credential string, err error) {
	return s.verifier().LogIn(ctx, secret, lifetime)
}

// AuthenticateSession returns the caller to whom LogIn has issued a credential; see auth.Verifier.
func (s *Service) AuthenticateSession(ctx context.Context, credential string) (auth.Caller, error) {
	s.awaitLogouts(ctx)
	return s.recordUse(s.verifier().AuthenticateSession(ctx, credential))
}

// reauthenticate returns an error if the caller's token has ended since the session began.
func (s *Session) reauthenticate() error {
	// A token that keeps a stream open for weeks is in use.
	_, err := s.service.recordUse(s.rights.Caller, s.service.verifier().Reauthenticate(s.rights.Caller))
	return err
}

// reauthorizeRead returns an error unless the caller may still read a table. A stream outlasts the configuration with which its session
// began, and Postfix may have begun to use the table for passwords.
func (s *Session) reauthorizeRead(table string) error {
	if err := s.reauthenticate(); err != nil {
		return err
	}
	return s.service.rightsOf(s.rights.Caller, s.service.lazyUsage()).Require(auth.ReadTable, table)
}

// Require returns an error unless the caller has a right; see auth.Rights.
func (s *Session) Require(right auth.Right, table string) error {
	return s.rights.Require(right, table)
}

// RequireKey returns an error unless the caller may read a key of a table. The key need not be folded.
func (s *Session) RequireKey(table string, key []byte) error {
	return s.rights.RequireKey(table, key)
}

// BeginRequest counts a request toward the limits of its caller; see auth.RequestCounter.
func (s *Session) BeginRequest(kind auth.RequestKind) (end func(), err error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return nil, err
	}
	return s.service.requests.Begin(s.rights.Caller, kind)
}
