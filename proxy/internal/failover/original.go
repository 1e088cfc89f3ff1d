package failover

// An original is the SQL or LDAP table that a raft table has replaced in main.cf, as raft:boxes replaces mysql:/etc/postfix/boxes.cf.
// Lookups still go to the original first. The raft table answers only while the database server is down.
//
// Package stale defers mail for an unknown recipient if a raft table that could list the recipient may be outdated. The deferral is
// unnecessary while the original itself can answer, so package stale first asks the two questions in this file.

import (
	"context"

	"postraft/proxy/internal/wire"
)

// isAnsweredByServer reports whether Postfix has got all answers for a raft table from its original during the current search. That is
// never so for a table with a mirror, which is a local file that Postfix reads without asking the server.
func (c *missChecker) isAnsweredByServer(raftTable string) bool {
	original, ok := c.session.originalOf(raftTable)
	if !ok || original.hasMirror {
		return false
	}
	// If the server has only just recovered, the stand-in may have answered an earlier lookup of the same search.
	hasJustStoodIn := c.session.site.standInMisses.table(original.config.RaftTable).isAfter(c.searchStart)
	return original.isHealthy() && !hasJustStoodIn
}

// isInOriginal reports whether the original has a key. It makes a lookup of its own, with the flags of the client's.
func (s *Session) isInOriginal(ctx context.Context, raftTable string, key []byte, clientRequest *wire.Request) bool {
	original, ok := s.originalOf(raftTable)
	if !ok || !original.isHealthy() {
		return false
	}
	unlessHung, stop := s.cancelIfHung(ctx, original, clientRequest)
	defer stop()
	list, err := s.service.Stock.Forward(unlessHung, nil, original.appendLookup(nil, clientRequest, key))
	return err == nil && wire.ParseReply(list, wire.Lookup).Status == wire.OK
}
