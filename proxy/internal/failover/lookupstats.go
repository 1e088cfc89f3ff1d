package failover

// This file counts what becomes of the lookups in one SQL or LDAP table, so that an operator can see what an outage has done to the mail.
// For example, MySQL is down for ten minutes. A local copy of the table answers 950 lookups meanwhile, and has no safe answer for 50, whose
// mail is deferred. "postraft status" can then report both numbers, and when MySQL last answered.

import (
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict/fallback"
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

// A Use says how one stand-in has been used.
//
// LastAnswer and LastServerAnswer count only answers that prove that the server works. A quick "not found" does not, because Postfix
// gives that without its server for some keys, such as a bare domain in a query with %d.
type Use struct {
	FailingSince time.Time // zero unless the last lookup has found the server of the table failing
	LastAnswer   time.Time // when the server has last answered a lookup in this table
	LastUsed     time.Time // when a lookup has last needed the stand-in
	Answered     uint64    // lookups that the stand-in has answered
	Deferred     uint64    // lookups for which it had no answer
	IsBehind     bool      // it does not answer, because it has fallen behind the server

	// LastServerAnswer is when the server has last answered a lookup in any of its tables. It is zero if one has failed since.
	LastServerAnswer time.Time

	// LastLoginDeferral is when a lookup was last deferred because the server refused Postfix's login.
	LastLoginDeferral time.Time
}

// UseOf returns how a stand-in has been used since the Site was created.
func (s *Site) UseOf(standIn fallback.Copy) Use {
	server := s.servers.get(standIn.Server)
	stats := &s.stateOf(standIn.Table).stats
	return Use{
		FailingSince:      server.breaker.OpenSince(standIn.Table),
		LastAnswer:        stats.lastServerAnswer.load(),
		LastUsed:          stats.lastFailure.load(),
		Answered:          stats.answeredByCopy.Load(),
		Deferred:          stats.deferred.Load(),
		IsBehind:          s.isBehind(standIn.Table),
		LastServerAnswer:  server.lastAnswer.load(),
		LastLoginDeferral: stats.lastRefusedLogin.load(),
	}
}

// HasNewKeySince reports whether, after a given time, a server has found a key that is missing from a raft table with a mirror. A mirror
// is a local file with the entries of the raft table, so it lacks that key too.
func (s *Site) HasNewKeySince(raftTable string, since time.Time) bool {
	table, isKnown := s.tables.Load(raftTable) // A client chooses this name, so it must not be added to the map.
	return isKnown && table.(*tableState).lastNewKey.load().After(since)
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
