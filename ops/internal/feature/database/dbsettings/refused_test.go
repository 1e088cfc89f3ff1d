package dbsettings

import (
	"slices"
	"testing"
	"time"

	"postraft/dict/source"
	"postraft/proxy/master"
)

// refuseAgent makes the server refuse the login with which the agent synchronizes the table withSource.
func (r *relay) refuseAgent() {
	from := r.sources[withSource]
	from.Store = r.store
	r.refusedLogin = from.Login()
}

// wantRefused checks for which tables Postfix's login counts as refused.
func (r *relay) wantRefused(tables ...string) {
	r.t.Helper()
	r.settle()
	for table := range r.sources {
		if got := r.watcher.IsLoginRefused(table); got != slices.Contains(tables, table) {
			r.t.Errorf("IsLoginRefused(%s) is %v", table, got)
		}
	}
}

// TestIsLoginRefused_ServerFirst ensures that a table shares the refused login of another only until its file gets a new password.
func TestIsLoginRefused_ServerFirst(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.wantRefused()
		r.refuseAgent()
		r.wantRefused(withSource, withFallback)

		r.edit(withFallback, newPassword)
		r.wantRefused(withSource)
		if got := r.watcher.TablesWithSameLogin(withSource); !slices.Equal(got, []string{withSource}) {
			t.Errorf("the previous login is that of %q", got)
		}
	})
}

// TestIsLoginRefused_FileFirst ensures that a new password counts as refused if its test has shown that, and not after any failed test.
func TestIsLoginRefused_FileFirst(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.setOutcome(source.ErrWrites)
		r.edit(withSource, "password = second\n")
		r.wantRefused()

		r.setOutcome(source.ErrLoginRefused)
		r.edit(withSource, "password = third\n")
		r.wantRefused(withSource)
		r.edit(withSource, "")
		r.wantRefused()
	})
}

// TestIsLoginRefused_OwnAccount ensures that a refusal of the agent's own account says nothing about Postfix's, in a sync or in a test.
func TestIsLoginRefused_OwnAccount(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.editDuplicate(withSource, "user = reader\n")
		r.refuseAgent()
		r.wantRefused()

		r.setOutcome(source.ErrLoginRefused)
		r.edit(withSource, newQuery)
		r.wantRefused()
		r.wantFailures(1)
	})
}

// handOver passes the original of a table to the Watcher, as a front end does when it starts.
func (r *relay) handOver(table string) {
	version, err := source.ReadVersion(r.path(table))
	r.must(err)
	r.watcher.Receive([]master.TableFile{{Path: r.path(table), Text: version.Text, Modified: version.Modified}})
}

// wantUntested checks for which tables Postfix's login counts as untested, without waiting for a check.
func (r *relay) wantUntested(tables ...string) {
	r.t.Helper()
	for table := range r.sources {
		if got := r.watcher.IsLoginUntested(table); got != slices.Contains(tables, table) {
			r.t.Errorf("IsLoginUntested(%s) is %v", table, got)
		}
	}
}

// TestIsLoginUntested ensures that a new password is in doubt from the moment at which Postfix can use it, until a test has any result.
func TestIsLoginUntested(t *testing.T) {
	for _, outcome := range []error{nil, source.ErrLoginRefused, source.ErrWrites} {
		withRelay(t, func(r *relay) {
			r.wantUntested()
			r.setOutcome(outcome)
			r.edit(withSource, newPassword)
			r.edit(withFallback, newQuery)
			r.handOver(withSource)
			r.handOver(withFallback)
			r.wantUntested(withSource)
			if got := r.watcher.TablesWithSameLogin(withSource); !slices.Equal(got, []string{withSource}) {
				t.Errorf("the new login is that of %q", got)
			}

			time.Sleep(checkInterval)
			r.wantUntested(withSource)
			r.settle()
			r.wantUntested()

			// The version from the front end is now older than the one that the agent has read.
			r.edit(withSource, "")
			r.settle()
			r.wantUntested()
		})
	}
}
