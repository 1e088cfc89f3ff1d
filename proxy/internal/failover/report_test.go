package failover

import (
	"testing"
	"time"
)

// TestUseOf_MissesOfPostfix ensures that a key which Postfix answers by itself is no sign that a stopped server works.
func TestUseOf_MissesOfPostfix(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.isFailing.Store(true)
		r.want("boxes", knownKey, FromStandIn)
		for _, table := range []string{"boxes", "aliases", "migrated"} { // Only the first of these lookups is a trial.
			r.want(table, "a.test", FromStock)
			if use := r.useOf(table); !use.LastServerAnswer.IsZero() || !use.LastAnswer.IsZero() {
				t.Errorf("after a bare domain in %s: %+v", table, use)
			}
		}

		r.isFailing.Store(false)
		r.want("aliases", knownKey, FromStock)
		if use := r.useOf("aliases"); use.LastServerAnswer.IsZero() || use.LastAnswer.IsZero() {
			t.Errorf("after a key that the server has found: %+v", use)
		}
	})
}

// TestUseOf_RecoveryWithOnlyMisses ensures that a relay notices the end of an outage even if it never looks up an existing key.
func TestUseOf_RecoveryWithOnlyMisses(t *testing.T) {
	for _, key := range []string{"nobody@a.test", "a.test"} {
		for _, isLoginRefused := range []bool{false, true} {
			withRelay(t, func(r *testRelay) {
				r.isLoginRefused = isLoginRefused
				r.isFailing.Store(true)
				r.want("boxes", "nobody@a.test", FromStandIn)
				r.isFailing.Store(false)
				time.Sleep(2 * time.Minute)
				r.want("boxes", key, FromStock)
				if use := r.useOf("boxes"); !use.FailingSince.IsZero() || !use.LastServerAnswer.Equal(time.Now()) {
					t.Errorf("after %s, with isLoginRefused %v: %+v", key, isLoginRefused, use)
				}
			})
		}
	}
}
