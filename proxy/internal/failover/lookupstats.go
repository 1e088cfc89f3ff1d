package failover

// This file counts what becomes of the lookups in one SQL or LDAP table, so that an operator can see what an outage has done to the mail.
// For example, MySQL is down for ten minutes. A local copy of the table answers 950 lookups meanwhile, and has no safe answer for 50, whose
// mail is deferred. "postraft status" can then report both numbers, and when MySQL last answered.

import (
	"sync"
	"sync/atomic"
	"time"
)

// lookupStats are the statistics of one table. They are safe for concurrent use, and recording a lookup allocates nothing.
type lookupStats struct {
	lastServerAnswer timestamp
	lastFailure      timestamp // when a lookup last got no answer from the server
	lastRefusedLogin timestamp // when a lookup was last deferred because the server refused Postfix's login

	answeredByCopy atomic.Uint64
	deferred       atomic.Uint64
}

// recordServerAnswer notes that the server has answered a lookup.
func (s *lookupStats) recordServerAnswer(at time.Time) {
	s.lastServerAnswer.store(at)
}

// recordCopyAnswer notes that the server has failed, and that the local copy has answered instead.
func (s *lookupStats) recordCopyAnswer(at time.Time) {
	s.lastFailure.store(at)
	s.answeredByCopy.Add(1)
}

// recordDeferral notes that the server has failed, and that Postfix was told to try again later.
func (s *lookupStats) recordDeferral(at time.Time) {
	s.lastFailure.store(at)
	s.deferred.Add(1)
}

// recordRefusedLogin notes that a refused login is the reason for a deferral. The caller also calls recordDeferral.
func (s *lookupStats) recordRefusedLogin(at time.Time) {
	s.lastRefusedLogin.store(at)
}

// hasRefusedLoginSinceAnswer reports whether the server has refused a login, and has answered no lookup since.
func (s *lookupStats) hasRefusedLoginSinceAnswer() bool {
	return s.lastRefusedLogin.load().After(s.lastServerAnswer.load())
}

// report returns the statistics for the status. It leaves out the fields that concern the whole server.
func (s *lookupStats) report() Use {
	return Use{
		LastAnswer:        s.lastServerAnswer.load(),
		LastUsed:          s.lastFailure.load(),
		LastLoginDeferral: s.lastRefusedLogin.load(),
		Answered:          s.answeredByCopy.Load(),
		Deferred:          s.deferred.Load(),
	}
}

// A timestamp is a time that is safe for concurrent use. Unlike an atomic pointer, it allocates nothing when it is stored.
type timestamp struct {
	mu   sync.Mutex // guards time
	time time.Time
}

func (t *timestamp) store(at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.time = at
}

func (t *timestamp) load() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.time
}
