package failover

// This file has the configuration and the long-lived state, at three levels:
//
//	Site      one for each proxy.Server      the tables and their stand-ins, and the health of the SQL and LDAP servers
//	Caches    one for each service           answers that the clients of one Postfix instance share
//	Session   one for each client            what that client may use, and its buffers

import (
	"context"
	"sync"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/copylag"
	"postraft/proxy/internal/sharing"
	"postraft/proxy/internal/stock"
)

// A Catalog describes the stand-ins of a relay: the raft tables that answer while an SQL or LDAP server is down. Its methods may be called
// from any goroutine. They must not block, and must not keep a key.
type Catalog interface {
	// Copies returns the fallback copies, by the names of the tables on the servers.
	Copies() fallback.Copies

	// Originals returns the tables on the servers, by the names of the raft tables to which they were migrated.
	Originals() fallback.Originals

	// State returns one version of the raft tables, or an error if the named one must not answer now. With an empty name, it
	// fails only if no table may answer.
	State(raftTable string) (fallback.Tables, error)

	// Rule returns the rule that says which misses reject a recipient in a Postfix instance, or nil if that is unknown.
	Rule(instance string) *stale.Rule

	// IsOverridden reports whether an operator has given a key, in lower case, a value that takes precedence over the server's.
	IsOverridden(raftTable string, key []byte) bool

	// IsDeletedDomain reports whether a key, which need not be folded, is a domain that a sync has recently deleted from a stand-in.
	IsDeletedDomain(raftTable string, key []byte) bool

	// CompareAnswers is called with each answer from the server of a table that has a fallback copy, and with the result of the same lookup
	// in that copy. A difference makes the next sync correct the copy.
	CompareAnswers(c fallback.Copy, key []byte, live, copied fallback.Answer, copyErr error)

	// IsContradicted reports whether the server is known to have another answer for a key than a fallback copy. The Site itself knows
	// only the answers to Postfix, whereas the agent also makes lookups of its own.
	IsContradicted(c fallback.Copy, key []byte, answer fallback.Answer) bool

	// IsLoginRefused reports whether the server is known to refuse the login in Postfix's file for the table of a stand-in. The stand-in
	// must not answer then.
	IsLoginRefused(raftTable string) bool
}

// A Site has what all clients know about the servers. It is safe for concurrent use once its exported fields are set.
type Site struct {
	Catalog Catalog

	// ExtraMissCheck can defer a miss for other reasons than an outage. It may be nil, and may block only in miss.IsInOriginal.
	ExtraMissCheck func(instance string, miss stale.Miss) error

	// Lags knows which stand-ins have fallen behind their servers. If it is nil, none ever does.
	Lags *copylag.Tracker

	// NoSharing sends every lookup to the server, even if an identical one has just been answered.
	NoSharing bool

	servers       serverRegistry
	tables        sync.Map // of *tableState, by the name of the stand-in
	standInMisses missLog
}

// Caches belong to one service of one Postfix instance. They are safe for concurrent use, and the zero value is empty.
type Caches struct {
	answers sharing.Cache
	targets targetCache
}

// A Service describes the proxymap service to which a client is connected.
type Service struct {
	Instance string          // the Postfix instance
	Stock    stock.Forwarder // Postfix's own proxymap(8); may be nil if no request is forwarded
	Timeout  time.Duration   // limits the wait for Stock
	Caches   *Caches

	// MayForward reports whether the lookups in a migrated table may be sent to its original, which is a maptype:mapname.
	MayForward func(original string) bool

	// Go runs work that may outlast the client. The context ends when the service stops.
	Go func(work func(context.Context))
}

// bufferSize is enough for a usual key, request or reply. Longer ones are allocated each time, so a session keeps no large buffer.
const bufferSize = 512

// A Session serves one client, and so runs one Query or CheckMiss at a time.
type Session struct {
	site    *Site
	service Service
	search  sharing.Search
	misses  missChecker

	keyBuffer     [bufferSize]byte
	requestBuffer [bufferSize]byte
	replyBuffer   [bufferSize]byte
}

// NewSession returns the session for a new client.
func (s *Site) NewSession(service Service) *Session {
	session := &Session{site: s, service: service}
	session.misses.init(session)
	return session
}
