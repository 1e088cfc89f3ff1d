package failover

// These tests check the lookups while the SQL server refuses Postfix's password. The server is up then, so its rows may change, and the
// raft table that answers in an outage (the stand-in) may be outdated. Each lookup that fails is a failed login.
//
// The tables "boxes" and "aliases" have a fallback copy as their stand-in. The table "migrated" is a raft table that has replaced an SQL
// table in main.cf. The field catalog.isLoginRefused is what the agent knows, and database.isFailing is what the server does.

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"postraft/proxy/internal/wire"
)

// wantLoginDeferral checks that a lookup is deferred because of the login, and that it has caused exactly one failed login.
func (r *testRelay) wantLoginDeferral(table, key string) {
	r.t.Helper()
	r.database.failures.Store(0)
	result := r.lookUp(table, key)
	synctest.Wait() // A test of the server would run in the background.

	if result.Reply.Status != wire.Retry || !errors.Is(result.Cause, errLoginRefused) {
		r.t.Errorf("%s in %s: got %+v, want a deferral", key, table, result)
	}
	if failures := r.database.failures.Load(); failures != 1 {
		r.t.Errorf("%s in %s: %d logins have failed, want 1", key, table, failures)
	}
}

// TestRefusedLogin_Defers ensures that no kind of stand-in answers, and that Postfix's lookups are the only ones that reach the server.
func TestRefusedLogin_Defers(t *testing.T) {
	for _, table := range []string{"boxes", "migrated"} {
		withRelay(t, func(r *testRelay) {
			r.catalog.isLoginRefused = true
			r.database.isFailing.Store(true)
			for range 3 {
				r.wantLoginDeferral(table, knownKey)
				r.wantLoginDeferral(table, "nobody@a.test")
				time.Sleep(time.Minute)
			}
			if use := r.useOf(table); use.Answered != 0 || use.Deferred != 6 || use.LastLoginDeferral.IsZero() {
				t.Errorf("the use of %s is %+v", table, use)
			}
		})
	}
}

// TestRefusedLogin_DuringOutage ensures that a stand-in stops answering when the agent learns of a refusal, even at a moment at which the
// circuit breaker would keep the lookup from the server. It answers again when the refusal ends.
func TestRefusedLogin_DuringOutage(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.database.isFailing.Store(true)
		r.want("boxes", knownKey, FromStandIn)
		r.want("boxes", knownKey, FromStandIn) // After this second failure, the breaker holds lookups back for a second.
		if use := r.useOf("boxes"); use.Answered != 2 || !use.LastLoginDeferral.IsZero() {
			t.Errorf("before the refusal, the use is %+v", use)
		}

		r.catalog.isLoginRefused = true
		r.wantLoginDeferral("boxes", knownKey)

		r.catalog.isLoginRefused = false
		if result := r.lookUp("boxes", knownKey); string(result.Reply.Value) != storedValue {
			t.Errorf("after the refusal, the result is %+v", result)
		}
	})
}

// TestRefusedLogin_WorksAgain ensures that the first lookup after a correction gets the server's answer, before the agent knows of it.
func TestRefusedLogin_WorksAgain(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.catalog.isLoginRefused = true
		r.database.isFailing.Store(true)
		r.wantLoginDeferral("aliases", knownKey)
		r.wantLoginDeferral("aliases", knownKey)

		r.database.value = "changed"
		r.database.isFailing.Store(false)
		if result := r.lookUp("aliases", knownKey); string(result.Reply.Value) != "changed" {
			t.Errorf("the result is %+v", result)
		}
		if use := r.useOf("aliases"); use.LastAnswer.IsZero() {
			t.Errorf("the answer was not recorded: %+v", use)
		}
	})
}

// TestRefusedLogin_Prediction ensures that a trace predicts a deferral only while Postfix's own lookups are being deferred.
func TestRefusedLogin_Prediction(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		predictsDeferral := func() bool {
			lookup := SimulatedLookup{Query: queryOf("boxes", knownKey), Answer: storedAnswer(knownKey), FailedTables: []string{"mysql:boxes"}}
			return r.site.Predict(lookup, nil).Deferral != nil
		}
		r.catalog.isLoginRefused = true
		if predictsDeferral() {
			t.Error("a deferral is predicted, although no lookup has failed")
		}

		r.database.isFailing.Store(true)
		r.wantLoginDeferral("boxes", knownKey)
		if !predictsDeferral() {
			t.Error("no deferral is predicted")
		}

		r.catalog.isLoginRefused = false
		if predictsDeferral() {
			t.Error("a deferral is predicted after the end of the refusal")
		}
	})
}
