package failover

// These tests check which answers of the server make a stand-in count as behind, and what Postfix gets in the next outage.

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"postraft/proxy/copylag"
	"postraft/proxy/internal/wire"
)

// withSyncs runs a test for each kind of stand-in, on a relay whose syncs are in the given state.
func withSyncs(t *testing.T, state copylag.SyncState, test func(r *testRelay, table string)) {
	for _, table := range []string{"boxes", "migrated"} {
		withRelay(t, func(r *testRelay) {
			r.site.Lags = copylag.NewTracker(func(string) copylag.SyncState { return state })
			test(r, table)
		})
	}
}

// keepLookingUp looks a key up every ten seconds, until a time has passed.
func (r *testRelay) keepLookingUp(table, key string, duration time.Duration) {
	for end := time.Now().Add(duration); !time.Now().After(end); time.Sleep(10 * time.Second) {
		r.lookUp(table, key)
		synctest.Wait()
	}
}

// wantBehind makes the server fail, and checks that the stand-in answers no key, and that a simulation knows it.
func (r *testRelay) wantBehind(table string) {
	r.t.Helper()
	r.database.isFailing.Store(true)
	for _, key := range []string{knownKey, "nobody@a.test"} {
		if result := r.lookUp(table, key); result.Reply.Status != wire.Retry || !errors.Is(result.Cause, errBehind) {
			r.t.Errorf("%s in %s: got %+v, want a deferral", key, table, result)
		}
	}
	lookup := SimulatedLookup{Query: queryOf(table, knownKey), Answer: storedAnswer(knownKey), FailedTables: []string{"mysql:" + table}}
	if prediction := r.site.Predict(lookup, nil); !errors.Is(prediction.Deferral, errBehind) || !r.useOf(table).IsBehind {
		r.t.Errorf("%s: the prediction is %+v, and the use %+v", table, prediction, r.useOf(table))
	}
}

// wantStandIn makes the server fail, and checks that the stand-in answers.
func (r *testRelay) wantStandIn(table string) {
	r.t.Helper()
	r.database.isFailing.Store(true)
	if result := r.lookUp(table, knownKey); result.Origin != FromStandIn || string(result.Reply.Value) != storedValue {
		r.t.Errorf("%s: got %+v, want the answer of the stand-in", table, result)
	}
	synctest.Wait()
}

// TestLag_TwoMinutes ensures that two minutes of answers count for their own table, even if all of them are misses.
func TestLag_TwoMinutes(t *testing.T) {
	for _, key := range []string{knownKey, "nobody@a.test"} {
		withSyncs(t, copylag.Failing, func(r *testRelay, table string) {
			r.keepLookingUp(table, key, 2*time.Minute)
			r.wantBehind(table)
			r.wantStandIn("aliases")
		})
		withSyncs(t, copylag.Failing, func(r *testRelay, table string) {
			r.keepLookingUp(table, key, 110*time.Second)
			r.wantStandIn(table)
		})
	}
}

// TestLag_EmptyTable ensures that the misses in a table without a known key count only while the server answers in another table.
func TestLag_EmptyTable(t *testing.T) {
	withSyncs(t, copylag.Failing, func(r *testRelay, table string) {
		r.catalog.content.listedKeys = nil
		r.keepLookingUp(table, "a.test", 3*time.Minute)
		if r.useOf(table).IsBehind {
			t.Errorf("%s is behind, although nothing shows that the server works", table)
		}
		for range 13 {
			r.want("aliases", knownKey, FromStock)
			r.keepLookingUp(table, "nobody@a.test", 0)
		}
		r.wantBehind(table)
	})
}

// TestLag_SyncsDoNotFail ensures that answers do not count while the syncs work, or are held on purpose.
func TestLag_SyncsDoNotFail(t *testing.T) {
	for _, state := range []copylag.SyncState{copylag.Working, copylag.Held} {
		withSyncs(t, state, func(r *testRelay, table string) {
			r.database.value = "changed"
			r.keepLookingUp(table, knownKey, 5*time.Minute)
			r.database.value = storedValue
			r.want(table, knownKey, FromStock)
			r.wantStandIn(table)
		})
	}
}

// TestLag_Contradiction ensures that one changed or deleted key is enough.
func TestLag_Contradiction(t *testing.T) {
	for _, value := range []string{"changed", ""} {
		withSyncs(t, copylag.Failing, func(r *testRelay, table string) {
			r.database.value = value
			r.want(table, knownKey, FromStock)
			r.wantBehind(table)
		})
	}
}

// TestLag_OutageDoesNotCount ensures that neither the misses that Postfix gives by itself count, nor the outage between two answers.
func TestLag_OutageDoesNotCount(t *testing.T) {
	withSyncs(t, copylag.Failing, func(r *testRelay, table string) {
		r.want(table, knownKey, FromStock)
		r.database.isFailing.Store(true)
		r.keepLookingUp(table, "a.test", 5*time.Minute) // No lookup has shown the outage yet.
		r.wantStandIn(table)
		r.keepLookingUp(table, "a.test", 5*time.Minute)

		r.database.isFailing.Store(false)
		r.keepLookingUp(table, knownKey, time.Minute)
		r.wantStandIn(table)
	})
}

// TestLag_EmptiedTable ensures that the miss of an emptied table does not reach Postfix if the stand-in is behind.
func TestLag_EmptiedTable(t *testing.T) {
	withSyncs(t, copylag.Failing, func(r *testRelay, table string) {
		r.keepLookingUp(table, knownKey, 2*time.Minute)
		r.database.value = ""
		r.catalog.isEmptied = true
		if result := r.lookUp(table, knownKey); result.Reply.Status != wire.Retry || !errors.Is(result.Cause, errBehind) {
			t.Errorf("%s: got %+v, want a deferral", table, result)
		}
	})
}
