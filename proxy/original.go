package proxy

// This file sends the lookups in a raft table to its original: the SQL or LDAP table that the raft table has replaced in main.cf, and from
// whose server it is synchronized. For example, raft:boxes may have the original mysql:/etc/postfix/boxes.cf. The server owns the data, so
// Postfix gets its answer for as long as it gives one. The first row that applies decides:
//
//	an operator has overridden the key      the raft table answers
//	the emptied table still finds nothing   the raft table answers, as if the server failed
//	the server answers, however slowly      Postfix gets that answer, found or not
//	the server fails or hangs               the raft table answers, but an unknown recipient is deferred (fallbackmiss.go)
//
// The lookup takes the same path as one in a table with a fallback copy: it may share an answer (share.go), passes the circuit breaker of
// its server (serverwatch.go), and is forwarded to the stock service, which is Postfix's own proxymap(8). That service opens only approved
// tables, so the raft table answers alone unless proxy_read_maps lists the original.

import (
	"bytes"

	"postraft/dict/fallback"
)

// A Confirmer is a Fallbacks that also knows the originals of raft tables. It has its name from release 1.6, in which an original only
// confirmed misses.
type Confirmer interface {
	// Originals returns the originals to which the lookups in raft tables are sent.
	Originals() fallback.Originals
}

// An Overrider is a Confirmer that knows where an operator has overridden an original.
type Overrider interface {
	// IsOverridden reports whether a raft table answers for a folded key, whatever its original has. It must not block or keep the key.
	IsOverridden(raftTable string, key []byte) bool
}

func (s *Server) originals() fallback.Originals {
	if confirmer, ok := s.cfg.Fallbacks.(Confirmer); ok {
		return confirmer.Originals()
	}
	return nil
}

// originalTableOf returns the original of a raft table, if this connection may use it.
func (c *conn) originalTableOf(raftTable string) (original serverTable, isUsable bool) {
	described, exists := c.s.originals()[raftTable]
	if !exists || c.svc.Passthrough == nil || c.svc.Write || !c.approved.Allows(described.Name) {
		return serverTable{}, false
	}
	return c.s.newServerTable(described.Name, described.StandIn(raftTable)), true
}

// lookupForOriginal returns the current lookup in a raft table as a request for its original, or nil if the raft table answers by itself.
// The next call overwrites the result.
func (c *conn) lookupForOriginal(t *table) []byte {
	original, isUsable := c.originalTableOf(t.raftName)
	if !isUsable || !c.hasValidKey() {
		return nil
	}
	if overrider, ok := c.s.cfg.Fallbacks.(Overrider); ok && overrider.IsOverridden(t.raftName, c.foldedKey(t)) {
		return nil
	}
	if len(c.req.key) > readSize {
		return c.req.appendSimilarLookup(nil, original.stockName, c.req.key) // A connection keeps no large buffer.
	}
	c.forOriginal = c.req.appendSimilarLookup(c.forOriginal[:0], original.stockName, c.req.key)
	return c.forOriginal
}

// answerFromOriginal answers the current lookup in a raft table with the answer of its original. The reply is encoded again, because since
// Postfix 3.11 that of the stock service would give the client the flags of the original.
func (c *conn) answerFromOriginal(t *table, reply stockReply) {
	if reply.status == statusNoKey {
		c.answerLookup(t, c.missStatus(t), nil)
		return
	}
	// A key that only the server has is missing from a mirror too. lagquery.go needs to know that, so that its mail is not bounced.
	if c.s.originals()[t.raftName].HasMirror {
		if _, isInRaftTable, err := c.findCheaply(t); err == nil && !isInRaftTable {
			c.s.health.table(t.raftName).lastAdded.store(c.arrived)
		}
	}
	value := bytes.Clone(reply.value) // The stock service's reply was read into the buffer to which answerLookup writes.
	c.answerLookup(t, statusOK, value)
}

// A raftStandIn is the standIn of an original: the raft table that the client has asked for.
type raftStandIn struct {
	conn  *conn
	table *table
}

func (s raftStandIn) isUsable() bool {
	return s.conn.exists(s.table)
}

// replaces is also true for a refusal, which concerns a table that the client has not asked for.
func (raftStandIn) replaces(reply stockReply) bool {
	return !reply.isAnswer()
}

func (s raftStandIn) lookUp() (fallback.Answer, error) {
	value, found, err := s.conn.find(s.table, s.conn.foldedKey(s.table))
	if err == nil && !found && s.conn.outageRule() == nil {
		return fallback.Answer{}, errMissMayReject
	}
	return fallback.Answer{Found: found, Value: string(value)}, err
}

func (s raftStandIn) reply(result status, value []byte) {
	s.conn.answerLookup(s.table, result, value)
}

// isAnsweredByServer implements stale.Miss.IsAnsweredByServer.
func (c *conn) isAnsweredByServer(raftTable string) bool {
	original, isUsable := c.originalTableOf(raftTable)
	if !isUsable || c.s.originals()[raftTable].HasMirror {
		return false
	}
	// Postfix makes several lookups for one recipient. If the server has only just recovered, the raft table may have answered the first.
	hasJustStoodIn := original.health.lastMiss.isAfter(c.arrived.Add(-maxSearchTime))
	return original.isHealthy() && !hasJustStoodIn
}

// isInOriginal implements stale.Miss.IsInOriginal. It makes a lookup of its own, in the middle of the current one.
func (c *conn) isInOriginal(raftTable string, key []byte) bool {
	original, isUsable := c.originalTableOf(raftTable)
	if !isUsable || !original.isHealthy() {
		return false
	}
	ctx, stop := c.cancelIfHung(original)
	defer stop()
	reply, err := c.svc.Passthrough.Forward(ctx, nil, c.req.appendSimilarLookup(nil, original.stockName, key))
	return err == nil && parseStockReply(reply).status == statusOK
}
