package dbsettings

import (
	"errors"
	"slices"
	"testing"
	"time"

	"postraft/ops/source"
	"postraft/proxy/master"
)

// refuse makes the server refuse to some nodes, and to no others, the login with which the agent synchronizes the table withSource.
func (r *relay) refuse(nodes ...string) {
	from := r.sources[withSource]
	from.Store = r.store
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refused = nil
	for _, node := range nodes {
		r.refused = append(r.refused, refusalReport{login: from.Login(), node: node})
	}
}

func (r *relay) refusedNodes(table, login string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var nodes []string
	for _, report := range r.refused {
		if table == withSource && login == report.login {
			nodes = append(nodes, report.node)
		}
	}
	return nodes
}

// readerRefusedAt returns the time of the last attempt of any reader whose login is refused.
func readerRefusedAt() time.Time {
	return time.Unix(1000, 0)
}

// wantRefused checks for which tables Postfix's login counts as refused.
func (r *relay) wantRefused(tables ...string) {
	r.t.Helper()
	r.settle()
	for table := range r.sources {
		if _, got := r.watcher.RefusedSince(table); got != slices.Contains(tables, table) {
			r.t.Errorf("the login of %s is refused: %v", table, got)
		}
	}
}

// TestRefusedSince_ServerFirst ensures that a table shares the refused login of another only until its file gets a new password.
func TestRefusedSince_ServerFirst(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.wantRefused()
		r.refuse("mx1")
		r.wantRefused(withSource, withFallback)

		r.edit(withFallback, newPassword)
		r.wantRefused(withSource)
		if got := r.watcher.TablesWithSameLogin(withSource); !slices.Equal(got, []string{withSource}) {
			t.Errorf("the previous login is that of %q", got)
		}
	})
}

// TestRefusedSince_FileFirst ensures that a new password counts as refused if its test has shown that, and not after any failed test.
func TestRefusedSince_FileFirst(t *testing.T) {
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

// TestRefusedSince_OwnAccount ensures that a refusal of the agent's own account says nothing about Postfix's, in a sync or in a test.
func TestRefusedSince_OwnAccount(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.editDuplicate(withSource, "user = reader\n")
		r.refuse("mx1")
		r.wantRefused()

		r.setOutcome(source.ErrLoginRefused)
		r.edit(withSource, newQuery)
		r.wantRefused()
		r.wantFailures(1)
	})
}

// TestRefusedSince_HostDown ensures that a test which finds one host unreachable, and is refused by another, counts as an outage.
func TestRefusedSince_HostDown(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.setOutcome(errors.Join(source.ErrUnreachable, source.ErrLoginRefused))
		r.edit(withSource, "hosts = db replica\n")
		r.wantRefused()
		r.wantFailures(1)
	})
}

// TestRefusedSince_Time ensures that a refusal keeps its time for as long as it lasts, and that each new one has its own.
func TestRefusedSince_Time(t *testing.T) {
	withRelay(t, func(r *relay) {
		wantNoticedAfter := func(start time.Time) {
			t.Helper()
			time.Sleep(time.Minute)
			since, _ := r.watcher.RefusedSince(withFallback)
			if since.Before(start) || since.After(start.Add(checkInterval)) {
				t.Errorf("the refusal began at %v, and is known since %v", start, since)
			}
		}
		start := time.Now()
		r.refuse("mx1")
		wantNoticedAfter(start)
		wantNoticedAfter(start)

		r.refuse("mx1", "mx2")
		wantNoticedAfter(time.Now())

		r.refuse()
		r.wantRefused()
		r.refuse("mx1")
		wantNoticedAfter(time.Now())
	})
}

// handOver passes the original of a table to the Watcher, as a front end does when it starts.
func (r *relay) handOver(table string) {
	version, err := source.ReadVersion(r.path(table))
	r.must(err)
	r.watcher.Receive([]master.TableFile{{Path: r.path(table), Text: version.Text, Modified: version.Modified}})
}

// wantUntested checks for which tables Postfix's password counts as untested, without waiting for a check.
func (r *relay) wantUntested(tables ...string) {
	r.t.Helper()
	for table := range r.sources {
		if got := r.watcher.IsPasswordUntested(table); got != slices.Contains(tables, table) {
			r.t.Errorf("IsPasswordUntested(%s) is %v", table, got)
		}
	}
}

// TestIsPasswordUntested ensures that a new password is in doubt from the moment at which Postfix can use it, until a test has any result.
func TestIsPasswordUntested(t *testing.T) {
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

// TestIsPasswordUntested_OtherEdits ensures that no other part of a login counts. During an outage, an operator may add a host, and the
// copies must keep answering.
func TestIsPasswordUntested_OtherEdits(t *testing.T) {
	for _, line := range []string{"hosts = replica", "user = other", "dbname = other", "tls_verify_cert = no"} {
		withRelay(t, func(r *relay) {
			r.edit(withSource, line+"\n")
			r.handOver(withSource)
			r.wantUntested()
		})
	}
}

// TestWatcher_CheapDuringOutage ensures that the two questions which each lookup asks while its server is down allocate no memory.
func TestWatcher_CheapDuringOutage(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.settle()
		allocations := testing.AllocsPerRun(100, func() {
			r.watcher.IsPasswordUntested(withFallback)
			r.watcher.RefusedSince(withFallback)
		})
		if allocations > 0 {
			t.Errorf("a lookup causes %v allocations, want none", allocations)
		}
	})
}

// TestLastAttempt_Sync ensures that the attempt names the table whose sync is refused, even if another table was asked about.
func TestLastAttempt_Sync(t *testing.T) {
	withRelay(t, func(r *relay) {
		r.refuse("mx1")
		want := Attempt{At: readerRefusedAt(), SyncedTable: withSource}
		if got := r.watcher.LastAttempt(withFallback); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// TestLastAttempt_Edit ensures that an empty line in the named file repeats a refused test, as the status advises.
func TestLastAttempt_Edit(t *testing.T) {
	withRelay(t, func(r *relay) {
		edited := time.Now()
		r.setOutcome(source.ErrLoginRefused)
		r.edit(withSource, newPassword)
		r.wantRefused(withSource)
		tested := time.Now()

		r.setOutcome(source.ErrUnreachable)
		time.Sleep(time.Minute)
		r.wantRefused(withSource)
		got := r.watcher.LastAttempt(withSource)
		if got.EditedFile != r.path(withSource) || got.At.Before(edited) || got.At.After(tested) {
			t.Errorf("got %+v, want the file, and a time between %v and %v", got, edited, tested)
		}

		r.edit(withSource, newPassword+"\n")
		r.wantRefused()
	})
}
