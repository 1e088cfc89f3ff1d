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

// hasRefusedLoginSinceAnswer reports whether the server has refused a login, and has answered no lookup since.
func (s *lookupStats) hasRefusedLoginSinceAnswer() bool {
	return s.lastRefusedLogin.load().After(s.lastServerAnswer.load())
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
