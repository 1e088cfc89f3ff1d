package proxy

import (
	"errors"
	"fmt"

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

// A serverTable is an SQL or LDAP table in whose place a raft table can answer, for the time of one request. It is of one of two kinds:
//
//   - The client has asked for it by name, and it has a fallback copy.
//   - The client has asked for a raft table, and it is the original that confirms the miss (confirm.go).
type serverTable struct {
	*table           // the one that the client has asked for
	stockName string // the maptype:mapname under which the stock service knows it
	standIn   string // the raft table that can answer in its place

	copy   fallback.Copy // zero for an original
	health *tableHealth
	server *serverHealth
}

func (t serverTable) isOriginal() bool {
	return t.handle != nil
}

// serverTableOf returns the table on a server to which the current request is forwarded, if a raft table can answer in its place.
func (c *conn) serverTableOf(t *table) (serverTable, bool) {
	if c.s.cfg.Fallbacks == nil || c.req.op != opLookup && c.req.op != opOpen {
		return serverTable{}, false
	}
	if t.handle != nil {
		original, canConfirm := c.originalOf(t.raftName)
		if !canConfirm {
			return serverTable{}, false
		}
		return serverTable{
			table:     t,
			stockName: original.Name,
			standIn:   t.raftName,
			health:    c.s.health.table(t.raftName),
			server:    c.s.health.server(original.Server),
		}, true
	}

	tableFallback, hasFallback := c.s.cfg.Fallbacks.Copies()[t.name]
	if !hasFallback {
		return serverTable{}, false
	}
	return serverTable{
		table:     t,
		stockName: t.name,
		standIn:   tableFallback.Table,
		copy:      tableFallback,
		health:    c.s.health.table(tableFallback.Table),
		server:    c.s.health.server(tableFallback.Server),
	}, true
}

// forwardOrFallBack answers a request through the stock service, or from the raft table if the table's server fails. It returns false if
// the request was interrupted, and has got no reply.
func (c *conn) forwardOrFallBack(t serverTable, raw []byte) bool {
	out, err := c.askServer(t, raw)
	if c.isInterrupted(err) {
		return false
	}
	reply := stockReply{status: statusRetry}
	if err == nil {
		reply = parseStockReply(out[len(c.out):]) // The reply has been appended to the output that was pending.
	}
	switch {
	case t.isOriginal() && !reply.isAnswer():
		c.answerUnconfirmed(t)
	case reply.status == statusRetry:
		c.answerFromFallback(t)
	default:
		c.compareWithFallback(t, reply)
		c.passOn(t.table, out)
	}
	return true
}

// compareWithFallback shows the server's answer to the FallbackAuditor, if there is one.
func (c *conn) compareWithFallback(t serverTable, reply stockReply) {
	auditor, isAudited := c.s.cfg.Fallbacks.(FallbackAuditor)
	if isAudited && !t.isOriginal() && c.req.op == opLookup && reply.isAnswer() {
		auditor.Compare(t.copy, c.keyForServer(), fallback.Answer{Found: reply.status == statusOK, Value: string(reply.value)})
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
func (c *conn) answerFromFallback(t serverTable) {
	if c.req.op == opOpen {
		c.replyUnavailable(t.name)
		return
	}
	t.health.lastUsed.store(c.arrived)
	answer, err := c.lookUpInFallback(t)
	if err != nil {
		t.health.deferred.Add(1)
		c.warn("copy defers", t.name, "the server of table %s fails, and %v", t.name, err)
		c.noteDeferral()
		c.reply(statusRetry, nil, nil)
		return
	}

	t.health.answered.Add(1)
	c.warn("copy answers", t.name, "the server of table %s fails, so its fallback copy answers", t.name)
	if answer.Found {
		c.reply(statusOK, nil, []byte(answer.Value))
		return
	}
	c.s.health.noteMiss(t.health)
	c.reply(c.missStatus(t.table), nil, nil)
}

// lookUpInFallback returns the fallback copy's answer, or an error if that is not safe to give.
func (c *conn) lookUpInFallback(t serverTable) (fallback.Answer, error) {
	fallbacks := c.s.cfg.Fallbacks
	state, err := fallbacks.State(t.copy.Table)
	if err != nil {
		return fallback.Answer{}, fmt.Errorf("its fallback copy is unavailable: %w", err)
	}
	key := c.keyForServer()
	answer, err := t.copy.Lookup(state, key)
	if err != nil {
		return fallback.Answer{}, err
	}
	if auditor, isAudited := fallbacks.(FallbackAuditor); isAudited && auditor.IsDisputed(t.copy, key, answer) {
		return fallback.Answer{}, errors.New("its fallback copy has an outdated answer for this key")
	}
	if !answer.Found && !c.isFallbackInRule(t.copy.Table) {
		return fallback.Answer{}, errFallbackNotInRule
	}
	return answer, nil
}
