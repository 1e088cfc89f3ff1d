package failover

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// refuseLogin changes the password on the server, and lets a lookup fail in aliases. The Site then tests a second table.
func (r *testRelay) refuseLogin() {
	r.catalog.isLoginRefused = true
	r.database.isFailing.Store(true)
	r.want("aliases", "nobody@a.test", FromStandIn)
	r.wantFailures(2)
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

// wantPaused checks what the status and the lookups show for all tables with the login.
func (r *testRelay) wantPaused() {
	r.t.Helper()
	for _, table := range r.catalog.sameLogin {
		if !r.useOf(table).IsLoginPaused {
			r.t.Errorf("%s is not reported as paused", table)
		}
		r.want(table, knownKey, FromStandIn)
	}
	r.wantFailures(0)
}

// wantServerAnswers is the opposite of wantPaused.
func (r *testRelay) wantServerAnswers() {
	r.t.Helper()
	for _, table := range r.catalog.sameLogin {
		if r.useOf(table).IsLoginPaused {
			r.t.Errorf("%s is reported as paused", table)
		}
		r.want(table, knownKey, FromStock)
	}
}

// TestLoginPause_NeedsRefusal ensures that failing tables are paused only once their login is known to be refused.
func TestLoginPause_NeedsRefusal(t *testing.T) {
	// In a table that has failed, the circuit breaker repeats a bare domain with a known key.
	for _, key := range []string{"nobody@a.test", bareDomain} {
		withRelay(t, func(r *testRelay) {
			r.catalog.content.listedKeys = []string{knownKey, "bob@a.test"}
			r.database.isFailing.Store(true)
			for _, table := range r.catalog.sameLogin {
				r.want(table, "nobody@a.test", FromStandIn)
				r.wantFailures(1)
			}

			r.catalog.isLoginRefused = true
			r.lookUp("aliases", key)
			synctest.Wait()
			r.wantFailures(2)
			r.wantPaused()
		})
	}
}

// TestLoginPause_OneFailingKey ensures that a key which fails in every table begins no pause while Postfix still has a working password,
// even if it is the first key of those tables.
func TestLoginPause_OneFailingKey(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.catalog.isLoginRefused = true
		r.catalog.content.listedKeys = []string{"all@a.test", knownKey}
		r.database.broken = "all@a.test"
		for _, table := range r.catalog.sameLogin {
			r.want(table, "all@a.test", FromStandIn)
		}
		r.wantServerAnswers()
	})
}

// TestLoginPause_PrefersOpenTable ensures that the second table is one that has been answering. Postfix would open any other with the
// password that is now in its file.
func TestLoginPause_PrefersOpenTable(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.want("migrated", knownKey, FromStock)
		r.catalog.isLoginRefused = true
		r.database.broken = "es\x00" // This matches the tables aliases and boxes.
		r.want("aliases", "nobody@a.test", FromStandIn)
		r.want("migrated", knownKey, FromStock)
	})
}

// TestLoginPause_DeniedTable ensures that a table which proxymap(8) refuses does not pass for a working login.
func TestLoginPause_DeniedTable(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.database.denied = "mysql:boxes"
		r.refuseLogin()
		r.wantPaused()
	})
}

// TestLoginPause_LookupsAwaitTheTest ensures that mail which arrives during the test of the second table causes no failed login.
func TestLoginPause_LookupsAwaitTheTest(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.catalog.isLoginRefused = true
		r.database.isFailing.Store(true)
		r.database.delay = 400 * time.Millisecond
		var first sync.WaitGroup
		first.Go(func() { r.lookUp("aliases", "nobody@a.test") })
		time.Sleep(500 * time.Millisecond)
		r.sendMail()
		first.Wait()
		r.wantFailures(2)
	})
}

// TestLoginPause_LockedTable ensures that a second table which does not reply begins no pause, and delays other lookups only briefly.
func TestLoginPause_LockedTable(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.catalog.isLoginRefused = true
		r.database.broken = "all@a.test"
		r.database.locked = "mysql:boxes"
		var first sync.WaitGroup
		first.Go(func() { r.lookUp("aliases", "all@a.test") })
		synctest.Wait()

		start := time.Now()
		r.want("other", knownKey, FromStock)
		r.want("migrated", knownKey, FromStock)
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("the lookups in other tables took %v", took)
		}
		first.Wait()
		r.database.locked = ""
		r.wantServerAnswers()
	})
}

// TestLoginPause_UnansweredTrial ensures that a trial without a reply does not end the pause, and that the next one uses the other table.
func TestLoginPause_UnansweredTrial(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.refuseLogin()
		r.database.locked = "mysql:boxes"
		time.Sleep(time.Minute)
		r.sendMail()
		time.Sleep(checkTimeout)
		r.wantPaused()

		r.database.isFailing.Store(false)
		time.Sleep(time.Minute)
		r.want("migrated", knownKey, FromStock)
	})
}

// TestLoginPause_Reload ensures that a reload ends the pause without a trial, and that a password which is still wrong begins another.
func TestLoginPause_Reload(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.refuseLogin()
		r.reloadPostfix()
		r.refuseLogin()
		r.wantPaused()

		time.Sleep(2 * time.Second) // The circuit breaker has a short pause of its own.
		r.database.isFailing.Store(false)
		r.reloadPostfix()
		r.wantServerAnswers()
	})
}

// TestLoginPause_EditWithoutReload ensures that corrected files do not end the pause, even if their edit interrupts a trial. Postfix still
// has the previous password.
func TestLoginPause_EditWithoutReload(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.refuseLogin()
		r.catalog.isLoginRefused = false
		r.restartFrontEnd()
		r.wantPaused()

		time.Sleep(time.Minute)
		r.database.delay = time.Second
		r.want("aliases", knownKey, FromStandIn)
		r.restartFrontEnd()
		r.database.delay = 0
		r.want("aliases", knownKey, FromStandIn)
		r.wantFailures(1)
		r.wantPaused()
	})
}

// TestLoginPause_TrialsVary ensures that neither one failing key nor one failing table makes the pause permanent.
func TestLoginPause_TrialsVary(t *testing.T) {
	for _, broken := range []string{"all@a.test", "mysql:aliases", "mysql:boxes"} {
		withRelay(t, func(r *testRelay) {
			r.catalog.content.listedKeys = []string{"all@a.test", knownKey}
			r.refuseLogin()
			r.database.isFailing.Store(false)
			r.database.broken = broken

			time.Sleep(time.Minute)
			r.lookUp("migrated", knownKey)
			time.Sleep(time.Minute)
			r.want("migrated", knownKey, FromStock)
		})
	}
}

// TestLoginPause_EmptyTables ensures that a pause ends if no key remains with which to test the login.
func TestLoginPause_EmptyTables(t *testing.T) {
	withRelay(t, func(r *testRelay) {
		r.refuseLogin()
		r.catalog.content.listedKeys = nil
		r.database.isFailing.Store(false)
		time.Sleep(time.Minute)
		r.wantServerAnswers()
	})
}
