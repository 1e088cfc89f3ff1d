package auth_test

import (
	"encoding/json"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// TestLogouts_Bounded ensures that the list stays small under many logouts, forgets none before its expiry, and spares other tokens.
func TestLogouts_Bounded(t *testing.T) {
	const first, last = 1000, 5000
	halves := []auth.Logouts{{}, {}}
	for expiry := int64(first); expiry <= last; expiry++ {
		halves[expiry%2].Add(auth.SessionID{Token: "busy", Expiry: expiry})
	}
	all := auth.Logouts{}
	all.Merge(halves[1])
	all.Merge(halves[0])
	all.Prune(time.Unix(first-1, 0))
	for expiry := int64(first); expiry <= last; expiry++ {
		if !all.Has(auth.SessionID{Token: "busy", Expiry: expiry}) {
			t.Fatalf("the session that expires at %d is valid again", expiry)
		}
	}
	if all.Has(auth.SessionID{Token: "busy", Expiry: last + 1}) || all.Has(auth.SessionID{Token: "other", Expiry: last}) {
		t.Error("a session has ended without a logout")
	}
	if encoded, err := json.Marshal(all); err != nil || len(encoded) > 1000 {
		t.Errorf("the list has %d bytes: %v", len(encoded), err)
	}
	all.Prune(time.Unix(last, 0))
	if len(all) > 0 {
		t.Errorf("expired sessions remain: %v", all)
	}
}

// TestVerifier_LogInAfterLogout ensures that a login in the same second as a session that was logged out gets a valid session.
func TestVerifier_LogInAfterLogout(t *testing.T) {
	withStore(t, func(t *testing.T, s tokenStore) {
		secret, _ := s.issue(api.Token{Name: "desk"})
		for range 3 {
			credential, err := s.LogIn(t.Context(), secret, time.Minute)
			wantKind(t, "logging in", err, allowed)
			caller, err := s.AuthenticateSession(t.Context(), credential)
			wantKind(t, "a new session", err, allowed)
			s.Logouts().Add(caller.Session())
			_, err = s.AuthenticateSession(t.Context(), credential)
			wantKind(t, "after the logout", err, api.NoToken)
		}
	})
}
