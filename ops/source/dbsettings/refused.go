package dbsettings

// Postfix does not say why a lookup in an SQL or LDAP table has failed. This file finds out whether the reason may be a refused login. The
// evidence is that the server has refused the same login to an agent:
//
//	the password was changed first   the agent notices
//	on the server                    that the syncs fail, on this node or on another
//	in Postfix's file                that its test of the edit fails
//
// The caller compares the start of a refusal with the time of Postfix's last successful lookup. The clocks of two nodes may differ, so the
// start is the moment at which this agent first saw the refusal.

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// A refusalReport says that a server refuses a login to one agent.
type refusalReport struct {
	login string // see source.Source.Login
	node  string // the ID of the node whose syncs fail; empty if the test of an edit has failed
}

// RefusedSince reports whether a server refuses the login in Postfix's file for a raft table to some agent, and since when this agent has
// known that. If several agents are refused, the time is that of the latest refusal.
func (w *Watcher) RefusedSince(table string) (since time.Time, isRefused bool) {
	login := w.currentLogins()[table].login.id
	for report, firstSeen := range w.observeRefusals() {
		if report.login == login && firstSeen.After(since) {
			since = firstSeen
		}
	}
	return since, !since.IsZero()
}

// An Attempt is a login of an agent that a server has refused. Exactly one of SyncedTable and EditedFile is set.
type Attempt struct {
	At          time.Time // zero if it is not known
	SyncedTable string    // the raft table whose sync has made the attempt
	EditedFile  string    // Postfix's file, if the test of its edit has made the attempt
}

// LastAttempt returns an attempt on which the result of RefusedSince rests. A sync takes precedence over the test of an edit.
func (w *Watcher) LastAttempt(table string) Attempt {
	logins := w.currentLogins()
	sameLogin := w.TablesWithSameLogin(table)
	for _, other := range sameLogin {
		if len(w.config.RefusedNodes(other, logins[table].login.id)) > 0 {
			return Attempt{At: w.config.LastRefusal(other), SyncedTable: other}
		}
	}

	// Only another edit of a file whose test has failed repeats that test.
	for _, failure := range w.Failures() {
		if slices.Contains(sameLogin, failure.Table) {
			return Attempt{At: logins[failure.Table].refusedInTest, EditedFile: failure.Original}
		}
	}
	return Attempt{SyncedTable: table} // The refusal has just ended.
}

// observeRefusals returns the present reports, each with the time at which it was first observed. Each check calls it too, so that a
// refusal gets its time even while nobody asks.
func (w *Watcher) observeRefusals() map[refusalReport]time.Time {
	var reports []refusalReport
	for table, file := range w.currentLogins() {
		if !file.refusedInTest.IsZero() {
			reports = append(reports, refusalReport{login: file.login.id})
		}
		for _, node := range w.config.RefusedNodes(table, file.login.id) {
			reports = append(reports, refusalReport{login: file.login.id, node: node})
		}
	}
	return w.refusalTimes.update(reports)
}

// refusalTimes remembers when each report was first observed. Its zero value is empty, and it is safe for concurrent use.
type refusalTimes struct {
	mu        sync.Mutex                  // guards firstSeen
	firstSeen map[refusalReport]time.Time // it is replaced, and never modified
}

// update records the present reports, and returns their times. It forgets all others, so a later refusal of the same login is new again.
func (t *refusalTimes) update(reports []refusalReport) map[refusalReport]time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(reports) == 0 {
		t.firstSeen = nil
		return nil
	}
	present := map[refusalReport]time.Time{}
	for _, report := range reports {
		present[report] = cmp.Or(t.firstSeen[report], time.Now())
	}
	t.firstSeen = present
	return present
}
