package proxy

import (
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
)

// This file answers lookups from a fallback copy: a raft table that stands in for an SQL or LDAP table while that table's server is down.
// Requests are first forwarded to the stock service, which is Postfix's own proxymap(8), so a healthy site's answers do not change. The
// copy answers only if that service reports a failure, or does not reply (serverwatch.go).
// A copy lacks the latest changes, so some of its misses become RETRY (fallbackmiss.go).

// Fallbacks gives access to the fallback copies. Its methods may be called from any goroutine, and must not block.
type Fallbacks interface {
	// Copies returns the fallback copies of this relay.
	Copies() fallback.Copies

	// State returns one version of the raft tables, or an error if the named one must not answer now. With an empty name, it
	// fails only if no table may answer.
	State(raftTable string) (fallback.Tables, error)

	// Rule returns the rule of a Postfix instance, or nil if that is unknown. instance is Service.Instance.
	Rule(instance string) *stale.Rule
}

// A FallbackAuditor is a Fallbacks that compares the fallback copies with their servers. Its methods must not keep the key.
type FallbackAuditor interface {
	// Compare is called with each answer from the server of a table that has a fallback copy.
	Compare(c fallback.Copy, key []byte, live fallback.Answer)

	// IsDisputed reports whether the server has contradicted an answer of a fallback copy.
	IsDisputed(c fallback.Copy, key []byte, answer fallback.Answer) bool

	// IsServerSuspect reports whether the syncs that fill a fallback copy are failing too.
	IsServerSuspect(c fallback.Copy) bool
}

// A serverTable is an SQL or LDAP table in whose place a raft table can answer. Either it has a fallback copy, or it is the original of
// that raft table (original.go).
type serverTable struct {
	stockName string        // the maptype:mapname under which the stock service knows it
	standIn   fallback.Copy // describes the raft table that can answer in its place
	health    *tableHealth
	server    *serverHealth
}

func (s *Server) newServerTable(stockName string, standIn fallback.Copy) serverTable {
	return serverTable{
		stockName: stockName,
		standIn:   standIn,
		health:    s.health.table(standIn.Table),
		server:    s.health.server(standIn.Server),
	}
}

func (s *Server) originalTable(raftTable string, original fallback.Original) serverTable {
	return s.newServerTable(original.Name, original.StandIn(raftTable))
}

// serverTableOf returns the table on a server to which the current request is forwarded, if a raft table can answer in its place.
func (c *conn) serverTableOf(t *table) (serverTable, bool) {
	if c.s.cfg.Fallbacks == nil || c.req.op != opLookup && c.req.op != opOpen {
		return serverTable{}, false
	}
	if original, isUsable := c.originalOf(t.raftName); isUsable {
		return c.s.originalTable(t.raftName, original), true
	}
	if standIn, hasCopy := c.s.cfg.Fallbacks.Copies()[t.name]; hasCopy && t.handle == nil {
		return c.s.newServerTable(t.name, standIn), true
	}
	return serverTable{}, false
}

// forwardOrFallBack answers a request through the stock service, or from the raft table if the table's server fails. It returns false if
// the request was interrupted, and has got no reply.
func (c *conn) forwardOrFallBack(t *table, onServer serverTable, raw []byte) bool {
	ask := c.askServer
	if !c.canFallBack(t, onServer) {
		ask = c.askPatiently // Even a failing server is then the better choice.
	}
	out, err := ask(onServer, raw)
	if c.isInterrupted(err) {
		return false
	}
	reply := stockReply{status: statusRetry}
	if err == nil {
		reply = parseStockReply(out[len(c.out):]) // The reply has been appended to the output that was pending.
	}

	// A client that has asked for a raft table must not get the stock service's refusal of another table.
	if reply.status == statusRetry || t.handle != nil && !reply.isAnswer() {
		c.answerFromFallback(t, onServer)
		return true
	}
	c.noteServerReply(t, onServer, reply)
	c.passOn(t, out)
	return true
}

// canFallBack reports whether the raft table that stands in for a server can answer any key.
func (c *conn) canFallBack(t *table, onServer serverTable) bool {
	if t.handle != nil {
		return c.exists(t)
	}
	standIn := onServer.standIn
	tables, err := c.s.cfg.Fallbacks.State(standIn.Table)
	return err == nil && !standIn.IsDistrusted && standIn.State(tables) != fallback.State{}
}

// noteServerReply records that a server has answered a lookup, and lets the FallbackAuditor compare that answer with a fallback copy.
func (c *conn) noteServerReply(t *table, onServer serverTable, reply stockReply) {
	if c.req.op != opLookup || !reply.isAnswer() {
		return
	}
	onServer.server.lastAnswer.store(c.arrived)
	onServer.health.lastAnswer.store(c.arrived)
	if auditor, isAudited := c.s.cfg.Fallbacks.(FallbackAuditor); isAudited && t.handle == nil {
		auditor.Compare(onServer.standIn, c.keyForServer(), fallback.Answer{Found: reply.status == statusOK, Value: string(reply.value)})
	}
}

// keyForServer returns the key of the request as the stock service would send it to the server.
func (c *conn) keyForServer() []byte {
	if c.req.flags&dict.FoldFix == 0 {
		return c.req.key
	}
	c.fold = dict.AppendFoldAs(c.fold[:0], c.req.key, !c.req.wantsUTF8())
	return c.fold
}

// answerFromFallback answers the current request without the stock service.
func (c *conn) answerFromFallback(t *table, onServer serverTable) {
	if c.req.op == opOpen {
		c.replyUnavailable(t.name)
		return
	}
	health := onServer.health
	health.lastUsed.store(c.arrived)
	onServer.server.lastAnswer.store(time.Time{})
	answer, err := c.lookUpInFallback(t, onServer.standIn)
	if err == nil && !answer.Found && !c.isInOutageRule(t, onServer.standIn.Table) {
		err = errFallbackNotInRule
	}
	if err != nil {
		health.deferred.Add(1)
		c.warn("copy defers", t.name, "the server of table %s fails, and %v", onServer.stockName, err)
		c.noteDeferral()
		c.answerLookupInAny(t, statusRetry, nil)
		return
	}

	health.answered.Add(1)
	c.warn("copy answers", t.name, "the server of table %s fails, so its fallback copy answers", onServer.stockName)
	if answer.Found {
		c.answerLookupInAny(t, statusOK, []byte(answer.Value))
		return
	}
	c.s.health.noteMiss(health)
	c.answerLookupInAny(t, c.missStatus(t), nil)
}

// answerLookupInAny is answerLookup for a table that need not be a raft table.
func (c *conn) answerLookupInAny(t *table, s status, value []byte) {
	if t.handle != nil {
		c.answerLookup(t, s, value)
		return
	}
	c.reply(s, nil, value)
}

// lookUpInFallback returns the answer of the raft table that stands in for a server, or an error if that is not safe to give.
func (c *conn) lookUpInFallback(t *table, standIn fallback.Copy) (fallback.Answer, error) {
	if t.handle != nil {
		value, found, err := c.find(t, c.foldedKey(t))
		return fallback.Answer{Found: found, Value: string(value)}, err
	}

	fallbacks := c.s.cfg.Fallbacks
	state, err := fallbacks.State(standIn.Table)
	if err != nil {
		return fallback.Answer{}, fmt.Errorf("its fallback copy is unavailable: %w", err)
	}
	key := c.keyForServer()
	answer, err := standIn.Lookup(state, key)
	if err != nil {
		return fallback.Answer{}, err
	}
	if auditor, isAudited := fallbacks.(FallbackAuditor); isAudited && auditor.IsDisputed(standIn, key, answer) {
		return fallback.Answer{}, errors.New("its fallback copy has an outdated answer for this key")
	}
	return answer, nil
}
