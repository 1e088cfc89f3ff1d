package failover

// These tests check when a relay believes that its SQL server works. Use.LastAnswer is the time of the last proof of that from one table,
// and Use.LastServerAnswer from any table on the server.
//
// A reply is FromStock if Postfix's own proxymap(8) has given it, and FromStandIn if a raft table has answered because the server fails.

import (
	"testing"
	"time"
)

// bareDomain is a key for which proxymap(8) says "not found" without contacting the server, because the query needs a whole address.
const bareDomain = "a.test"

// TestUseOf_MissesOfPostfix ensures that a key which Postfix answers by itself is no sign that a stopped server works.
func TestUseOf_MissesOfPostfix(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.database.isFailing.Store(true)
		r.want("boxes", knownKey, FromStandIn)

		// The lookup in boxes tests whether that table has recovered. The other two tables have not failed yet.
		for _, table := range []string{"boxes", "aliases", "migrated"} {
			r.want(table, bareDomain, FromStock)
			if use := r.useOf(table); !use.LastServerAnswer.IsZero() || !use.LastAnswer.IsZero() {
				t.Errorf("after a bare domain in %s: %+v", table, use)
			}
		}

		r.database.isFailing.Store(false)
		r.want("aliases", knownKey, FromStock)
		if use := r.useOf("aliases"); use.LastServerAnswer.IsZero() || use.LastAnswer.IsZero() {
			t.Errorf("after a key that the server has found: %+v", use)
		}
	})
}

// TestUseOf_RecoveryWithOnlyMisses ensures that a relay notices the end of an outage even if it never looks up an existing key.
func TestUseOf_RecoveryWithOnlyMisses(t *testing.T) {
	for _, key := range []string{"nobody@a.test", bareDomain} {
		withRelay(t, func(r *testRelay) {
			r.database.isFailing.Store(true)
			r.want("boxes", "nobody@a.test", FromStandIn)

			r.database.isFailing.Store(false)
			time.Sleep(time.Minute)
			r.want("boxes", key, FromStock)
			if use := r.useOf("boxes"); !use.FailingSince.IsZero() || !use.LastServerAnswer.Equal(time.Now()) {
				t.Errorf("after %s: %+v", key, use)
			}
		})
	}
}
