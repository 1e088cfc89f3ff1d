package failover

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// refuseLogin changes the password on the server, and lets one lookup fail.
func (r *testRelay) refuseLogin() {
	r.catalog.isLoginRefused = true
	r.database.isFailing.Store(true)
	r.want("aliases", knownKey, FromStandIn)
	r.wantFailures(1)
}

// sendMail makes concurrent lookups in all tables that have the refused login.
func (r *testRelay) sendMail() {
	var clients sync.WaitGroup
	for _, table := range r.catalog.sameLogin {
		for _, key := range []string{"a.test", "nobody@a.test", knownKey} {
			clients.Go(func() { r.lookUp(table, key) })
		}
	}
	clients.Wait()
	synctest.Wait()
}

// wantFailures checks the number of failed logins since its last call.
func (r *testRelay) wantFailures(want int64) {
	r.t.Helper()
	if got := r.database.failures.Swap(0); got != want {
		r.t.Errorf("%d logins have failed, want %d", got, want)
	}
}

// TestLoginPause_OneTrialEachMinute ensures that all tables with a refused login together cause one failure a minute.
func TestLoginPause_OneTrialEachMinute(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.refuseLogin()
		for range 3 {
			time.Sleep(59 * time.Second)
			r.sendMail()
			r.wantFailures(0)
			time.Sleep(2 * time.Second)
			r.sendMail()
			r.wantFailures(1)
			r.catalog.isLoginRefused = false // Only the reader's relay has got the new password.
		}
		r.want("other", knownKey, FromStock)
		if r.useOf("boxes").FailingSince.IsZero() {
			t.Error("a paused table is not reported as failing")
		}
	})
}

// TestLoginPause_NeedsBothFailures ensures that neither a refused reader nor a failed lookup alone keeps lookups from the server.
func TestLoginPause_NeedsBothFailures(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.catalog.isLoginRefused = true
		r.want("aliases", knownKey, FromStock)

		r.catalog.isLoginRefused = false
		r.database.isFailing.Store(true)
		r.want("aliases", knownKey, FromStandIn)
		r.want("boxes", knownKey, FromStandIn)
		r.wantFailures(2)

		r.refuseLogin() // This lookup is a trial of the circuit breaker.
		r.sendMail()
		r.wantFailures(0)
	})
}

// TestLoginPause_Reload ensures that a corrected password works at once, and that a reload with a wrong one costs a single login.
func TestLoginPause_Reload(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.refuseLogin()
		r.reloadPostfix()
		r.sendMail()
		r.wantFailures(1)

		r.database.isFailing.Store(false)
		r.reloadPostfix()
		for _, table := range r.catalog.sameLogin {
			r.want(table, "nobody@a.test", FromStock)
		}
	})
}

// TestLoginPause_ForgottenFile ensures that one file with the old password does not keep the corrected tables paused.
func TestLoginPause_ForgottenFile(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.catalog.sameLogin = []string{"aliases", "other"}
		r.refuseLogin()
		r.catalog.sameLogin = []string{"aliases"}
		r.want("other", knownKey, FromStandIn) // Postfix has not read the edited file yet.
		r.reloadPostfix()
		r.want("aliases", knownKey, FromStandIn)
		r.want("other", knownKey, FromStock)
	})
}

// TestLoginPause_EmptyTables ensures that a miss which Postfix may have answered by itself neither ends the pause nor uses up its trial.
func TestLoginPause_EmptyTables(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.catalog.content.listsNoKey = true
		r.refuseLogin()
		r.catalog.isLoginRefused = false
		r.reloadPostfix()
		r.want("boxes", "a.test", FromStock)
		r.want("boxes", "nobody@a.test", FromStandIn)
		r.sendMail()
		r.wantFailures(1)
	})
}
