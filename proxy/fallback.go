package proxy

// This file answers a lookup in an SQL or LDAP table whose server is down. Each request is first forwarded to the stock service, which is
// Postfix's own proxymap(8), so a healthy site's answers do not change. Only if that service reports a failure, or does not reply
// (serverwatch.go), does a raft table answer in its place. Such a raft table is called a stand-in, and is one of two kinds:
//
//	main.cf names                  the server's table is          the stand-in is
//	mysql:/etc/postfix/boxes.cf    that table                     its fallback copy (fallbackcopy.go)
//	raft:boxes                     the original of raft:boxes     raft:boxes itself (original.go)
//
// A stand-in lacks the latest changes, so some of its misses become RETRY (fallbackmiss.go).

import (
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
)

// Fallbacks gives access to the fallback copies. Its methods may be called from any goroutine, and must not block.
type Fallbacks interface {
	// Copies returns the fallback copies of this relay.
	Copies() fallback.Copies

	// State returns one version of the raft tables, or an error if the named one must not answer now. With an empty name, it
	// fails only if no table may answer.
	State(raftTable string) (fallback.Tables, error)

	// Rule returns the rule that says which misses reject a recipient in a Postfix instance, or nil if that is unknown. instance is
	// Service.Instance.
	Rule(instance string) *stale.Rule
}

// A serverTable is an SQL or LDAP table that has a stand-in.
type serverTable struct {
	stockName string        // the maptype:mapname under which the stock service knows it
	standIn   fallback.Copy // names the stand-in and the server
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

// serverTableOf returns the table to which the current request for t is forwarded, if that has a stand-in.
func (c *conn) serverTableOf(t *table) (serverTable, bool) {
	if c.s.cfg.Fallbacks == nil || c.req.op != opLookup && c.req.op != opOpen {
		return serverTable{}, false
	}
	if t.isRaft() {
		return c.originalTableOf(t.raftName)
	}
	standIn, hasCopy := c.s.cfg.Fallbacks.Copies()[t.name]
	if !hasCopy {
		return serverTable{}, false
	}
	return c.s.newServerTable(t.name, standIn), true
}

// A standIn answers the current request of one connection in place of a server.
type standIn interface {
	// isUsable reports whether it can answer any key. Otherwise even a failing server is the better choice.
	isUsable() bool

	// replaces reports whether a reply of the stock service is a failure that the client should not get.
	replaces(reply stockReply) bool

	// lookUp returns its answer to the current lookup, or an error if that is not safe to give.
	lookUp() (fallback.Answer, error)

	// reply appends the reply to that lookup.
	reply(s status, value []byte)
}

func (c *conn) standInOf(t *table, onServer serverTable) standIn {
	if t.isRaft() {
		return raftStandIn{conn: c, table: t}
	}
	return copyStandIn{conn: c, copy: onServer.standIn}
}

// forwardOrFallBack answers a request for t through the stock service, or from the stand-in if the server fails. It returns false if the
// request was interrupted, and has got no reply.
func (c *conn) forwardOrFallBack(t *table, onServer serverTable, raw []byte) bool {
	substitute := c.standInOf(t, onServer)
	var out []byte
	var err error
	if substitute.isUsable() {
		out, err = c.askServer(onServer, raw)
	} else {
		out, err = c.askAndRecord(c.forwarding, onServer, raw)
	}
	if c.isInterrupted(err) {
		return false
	}

	if err == nil {
		reply := parseStockReply(out[len(c.out):]) // The reply has been appended to the output that was pending.
		// An emptied table finds nothing. One that does find a key has rows again, even if no sync could see that yet.
		isMissOfEmptied := onServer.standIn.IsEmptied && reply.status == statusNoKey && substitute.isUsable()
		if !substitute.replaces(reply) && !isMissOfEmptied {
			c.noteServerReply(t, onServer, reply)
			c.passOn(t, out)
			return true
		}
	}
	c.answerFromStandIn(t, onServer, substitute)
	return true
}

// noteServerReply records that a server has answered a lookup.
func (c *conn) noteServerReply(t *table, onServer serverTable, reply stockReply) {
	if c.req.op != opLookup || !reply.isAnswer() {
		return
	}
	onServer.server.lastAnswer.store(c.arrived)
	onServer.health.lastAnswer.store(c.arrived)
	if !t.isRaft() {
		c.compareWithCopy(onServer.standIn, reply)
	}
}

// answerFromStandIn answers the current request for t without the stock service.
func (c *conn) answerFromStandIn(t *table, onServer serverTable, substitute standIn) {
	if c.req.op == opOpen {
		c.replyUnavailable(t.name)
		return
	}
	health := onServer.health
	health.lastUsed.store(c.arrived)
	onServer.server.lastAnswer.store(time.Time{})
	answer, err := substitute.lookUp()
	if err != nil {
		health.deferred.Add(1)
		c.warn("copy defers", t.name, "the server of table %s fails, and %v", onServer.stockName, err)
		c.noteDeferral()
		substitute.reply(statusRetry, nil)
		return
	}

	health.answered.Add(1)
	c.warn("copy answers", t.name, "the server of table %s fails, so its fallback copy answers", onServer.stockName)
	if answer.Found {
		substitute.reply(statusOK, []byte(answer.Value))
		return
	}
	c.s.health.noteMiss(health)
	substitute.reply(c.missStatus(t), nil)
}
