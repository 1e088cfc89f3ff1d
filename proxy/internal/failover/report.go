package failover

// A stand-in is a replicated table that answers for an SQL or LDAP table while the database server is down. This file reports what the
// lookups have shown about a stand-in and its server, for example to "postraft status".

import (
	"time"

	"postraft/dict/fallback"
)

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
	use := s.stateOf(standIn.RaftTable).stats.report()
	use.FailingSince = server.breaker.OpenSince(standIn.RaftTable)
	use.LastServerAnswer = server.answeredAt()
	use.IsBehind = s.isBehind(standIn.RaftTable)
	return use
}

// HasNewKeySince reports whether, after a given time, a server has found a key that is missing from a raft table with a mirror. A mirror
// is a local file with the entries of the raft table, so it lacks that key too.
func (s *Site) HasNewKeySince(raftTable string, since time.Time) bool {
	table, isKnown := s.tables.Load(raftTable) // A client chooses this name, so it must not be added to the map.
	return isKnown && table.(*tableState).lastNewKey.load().After(since)
}
