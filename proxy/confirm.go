package proxy

// This file confirms the misses of a raft table with its original: the SQL or LDAP table from whose server it is synchronized. The raft
// table is a few seconds old, and would otherwise reject a mailbox that a panel has just created. With the original
// mysql:/etc/postfix/boxes.cf, a lookup in raft:boxes has one of four results:
//
//	the raft table   the original      Postfix gets
//	has the key      is not asked      the value of the raft table
//	lacks it         finds it          the value of the original
//	lacks it         lacks it too      "not found", unless the MissChecker objects
//	lacks it         fails or hangs    the same, but the raft table now counts as stale, so the MissChecker defers an unknown recipient
//
// A confirmation is a lookup in the original. It takes the same path as one in a table with a fallback copy: it may share an answer
// (share.go), passes the circuit breaker of its server (serverwatch.go), and is forwarded to the stock service, which is Postfix's own
// proxymap(8). That service opens only approved tables, so a miss is confirmed only if proxy_read_maps lists the original.

import (
	"bytes"
	"context"
	"time"

	"postraft/dict/fallback"
	"postraft/proxy/internal/breaker"
)

// The raft table has a good answer for all but the newest keys, so a server gets much less time than Postfix would give it. If a server
// hangs, a message waits for confirmTimeout once, and then at most for hungTrialWait in each further table. With up to ten further tables,
// that is less than two seconds.
const (
	// confirmTimeout is the time after which a server counts as hung. Its circuit breaker then opens, and lookups no longer go there.
	confirmTimeout = 900 * time.Millisecond

	// hungTrialWait is how long a lookup waits for a trial: the single query with which an open breaker tests whether its server is back.
	hungTrialWait = 100 * time.Millisecond
)

// A Confirmer is a Fallbacks that also knows the originals of raft tables.
type Confirmer interface {
	// Originals returns the originals with which misses are confirmed.
	Originals() fallback.Originals
}

func (s *Server) originals() fallback.Originals {
	if confirmer, ok := s.cfg.Fallbacks.(Confirmer); ok {
		return confirmer.Originals()
	}
	return nil
}

// originalOf returns the original of a raft table, if this connection confirms its misses.
func (c *conn) originalOf(raftTable string) (original fallback.Original, canConfirm bool) {
	original, exists := c.s.originals()[raftTable]
	return original, exists && c.svc.Passthrough != nil && !c.svc.Write && c.approved.Allows(original.Name)
}

// confirmationOf returns the request that confirms a miss of the current lookup in a raft table, or nil if there is none to make. The
// result is valid until the next call.
func (c *conn) confirmationOf(t *table) []byte {
	original, canConfirm := c.originalOf(t.raftName)
	if !canConfirm {
		return nil
	}
	if len(c.req.key) > readSize {
		return c.req.appendSimilarLookup(nil, original.Name, c.req.key) // A connection keeps no large buffer.
	}
	c.confirmation = c.req.appendSimilarLookup(c.confirmation[:0], original.Name, c.req.key)
	return c.confirmation
}

// answerConfirmed answers the current lookup in a raft table, given the original's answer. The reply is encoded again, because since Postfix
// 3.11 that of the stock service would give the client the flags of the original.
func (c *conn) answerConfirmed(t *table, reply stockReply) {
	if reply.status == statusNoKey {
		c.answerLookup(t, c.missStatus(t), nil)
		return
	}
	// The original has a key that the raft table lacks, so that table is behind. healthRegistry.hasAddedSince reports this.
	c.s.health.table(t.raftName).lastAdded.store(c.arrived)
	c.answerLookup(t, statusOK, bytes.Clone(reply.value)) // The value may be in the spare capacity of c.out.
}

// answerUnconfirmed answers a miss for which the original has given no answer. t.name is the name under which Postfix has opened
// the raft table, and t.stockName that of its original in the stock service.
func (c *conn) answerUnconfirmed(t serverTable) {
	c.s.health.noteUnconfirmed(t.health)
	c.warn("unconfirmed", t.name, "table %s counts as stale, because its original %s does not answer", t.name, t.stockName)
	c.answerLookup(t.table, c.missStatus(t.table), nil)
}

// UnconfirmedTables returns the raft tables that are stale because a miss could not be confirmed. It is cheap while there are none.
//
// Postfix makes several lookups for one recipient, so a table stays stale for maxSearchTime after such a miss, even if its original has
// recovered. The result has the time at which each original began to fail, or the zero time if it has recovered.
func (s *Server) UnconfirmedTables() map[string]time.Time {
	// noteUnconfirmed stores the time of such a miss twice: in lastUnconfirmed for all tables together, and in lastMiss of its table.
	last := s.health.lastUnconfirmed.load()
	if last.IsZero() || time.Since(last) > maxSearchTime {
		return nil
	}
	failingSince := map[string]time.Time{}
	for raftTable, original := range s.originals() {
		if time.Since(s.health.table(raftTable).lastMiss.load()) <= maxSearchTime {
			failingSince[raftTable] = s.health.server(original.Server).breaker.OpenSince(raftTable)
		}
	}
	return failingSince
}

// isInOriginal implements stale.Miss.IsInOriginal. It makes a lookup of its own, in the middle of the current one.
func (c *conn) isInOriginal(raftTable string, key []byte) bool {
	original, canConfirm := c.originalOf(raftTable)
	if !canConfirm {
		return false
	}
	circuits := &c.s.health.server(original.Server).breaker
	if !circuits.IsClosed(raftTable) {
		return false
	}
	ctx, cancel := context.WithTimeout(c.forwarding, confirmTimeout)
	defer cancel()
	reply, err := c.svc.Passthrough.Forward(ctx, nil, c.req.appendSimilarLookup(nil, original.Name, key))
	if ctx.Err() == context.DeadlineExceeded {
		circuits.Record(raftTable, breaker.Hung)
	}
	return err == nil && parseStockReply(reply).status == statusOK
}
