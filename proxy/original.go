package proxy

// This file sends the lookups in a raft table to its original: the SQL or LDAP table that the raft table has replaced in main.cf, and from
// whose server it is synchronized. For example, raft:boxes may have the original mysql:/etc/postfix/boxes.cf. The server owns the data, so
// Postfix gets its answer for as long as it gives one. The first row that applies decides:
//
//	an operator has overridden the key      the raft table answers
//	the server's table has been emptied     the raft table answers, as if the server failed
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

// A Confirmer is a Fallbacks that also knows the originals of raft tables.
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

// originalOf returns the original of a raft table, if this connection may use it.
func (c *conn) originalOf(raftTable string) (original fallback.Original, isUsable bool) {
	original, exists := c.s.originals()[raftTable]
	return original, exists && c.svc.Passthrough != nil && !c.svc.Write && c.approved.Allows(original.Name)
}

// lookupForOriginal returns the current lookup in a raft table as a request for its original, or nil if the raft table answers by itself.
// The result is valid until the next call.
func (c *conn) lookupForOriginal(t *table) []byte {
	original, isUsable := c.originalOf(t.raftName)
	if !isUsable || !c.hasValidKey() {
		return nil
	}
	if overrider, ok := c.s.cfg.Fallbacks.(Overrider); ok && overrider.IsOverridden(t.raftName, c.foldedKey(t)) {
		return nil
	}
	if len(c.req.key) > readSize {
		return c.req.appendSimilarLookup(nil, original.Name, c.req.key) // A connection keeps no large buffer.
	}
	c.forOriginal = c.req.appendSimilarLookup(c.forOriginal[:0], original.Name, c.req.key)
	return c.forOriginal
}

// answerFromOriginal answers the current lookup in a raft table with the answer of its original. The reply is encoded again, because since
// Postfix 3.11 that of the stock service would give the client the flags of the original.
func (c *conn) answerFromOriginal(t *table, reply stockReply) {
	if reply.status == statusNoKey {
		c.answerLookup(t, c.missStatus(t), nil)
		return
	}
	if _, found, err := c.findCheaply(t); err == nil && !found {
		c.s.health.table(t.raftName).lastAdded.store(c.arrived) // A mirror of the table lacks the key too; see lagquery.go.
	}
	c.answerLookup(t, statusOK, bytes.Clone(reply.value)) // The value may be in the spare capacity of c.out.
}

// isAnsweredByServer implements stale.Miss.IsAnsweredByServer. A server that has only just recovered does not count, because the present
// search for a recipient may have begun with a miss in the raft table.
func (c *conn) isAnsweredByServer(raftTable string) bool {
	original, isUsable := c.originalOf(raftTable)
	if !isUsable || original.HasMirror {
		return false
	}
	t := c.s.originalTable(raftTable, original)
	return t.isHealthy() && !t.health.lastMiss.isAfter(c.arrived.Add(-maxSearchTime))
}

// isInOriginal implements stale.Miss.IsInOriginal. It makes a lookup of its own, in the middle of the current one.
func (c *conn) isInOriginal(raftTable string, key []byte) bool {
	original, isUsable := c.originalOf(raftTable)
	if !isUsable {
		return false
	}
	t := c.s.originalTable(raftTable, original)
	if !t.isHealthy() {
		return false
	}
	ctx, stop := c.cancelIfHung(t)
	defer stop()
	reply, err := c.svc.Passthrough.Forward(ctx, nil, c.req.appendSimilarLookup(nil, original.Name, key))
	return err == nil && parseStockReply(reply).status == statusOK
}
