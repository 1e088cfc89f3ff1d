package proxy

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
)

// This file answers lookups from a fallback copy: a raft table that stands in for an SQL or LDAP table while that table's server is down.
// Requests are first forwarded to the stock service, which is Postfix's own proxymap(8), so a healthy site's answers do not change. The
// copy answers only if that service reports a failure, or does not reply (serverwatch.go).
//
// A copy lacks the latest changes, so its "not found" must not make Postfix reject a recipient. But Postfix rejects only after several
// lookups. For example, with a new alias that the copy lacks:
//
//	virtual_alias_maps     new@example.com   the copy answers "not found"
//	virtual_mailbox_maps   new@example.com   "not found" would reject the recipient, and so becomes RETRY
//
// The last lookup may be in a table without a copy, or reach a server that has just recovered. So for missLinger after a miss in a copy,
// every miss is checked against a stale.Rule, which knows the lookups that end in a rejection.

// missLinger is how long a copy's "not found" can still be a part of Postfix's search for a recipient.
const missLinger = 15 * time.Second

var errNoCopyRule = fmt.Errorf("it is not known whether this miss in its fallback copy would reject a recipient: %w", dict.ErrRetry)

// Fallbacks gives access to the fallback copies. Its methods may be called from any goroutine, and must not block.
type Fallbacks interface {
	// Copies returns the copies of this relay.
	Copies() fallback.Copies

	// State returns one version of the raft tables, or an error if the named one must not answer now. The name may be empty.
	State(raftTable string) (fallback.Tables, error)

	// Rule returns the rule of a Postfix instance, or nil if that is unknown. instance is Service.Instance.
	Rule(instance string) *stale.Rule
}

// A FallbackAuditor is a Fallbacks that compares the copies with their servers. Its methods must not keep the key.
type FallbackAuditor interface {
	// Compare is called with each answer from the server of a table that has a copy.
	Compare(c fallback.Copy, key []byte, live fallback.Answer)

	// IsDisputed reports whether the server has contradicted an answer of a copy.
	IsDisputed(c fallback.Copy, key []byte, answer fallback.Answer) bool

	// IsServerSuspect reports whether the reader of a copy has trouble with its server too.
	IsServerSuspect(c fallback.Copy) bool
}

// A copiedTable is a table of the stock service that has a fallback copy, for the time of one request.
type copiedTable struct {
	*table
	copy   fallback.Copy
	health *tableHealth
	server *serverHealth
}

// copyOf returns the copy that can answer the current request, if there is one.
func (c *conn) copyOf(t *table) (copiedTable, bool) {
	if c.s.cfg.Fallbacks == nil || c.req.op != opLookup && c.req.op != opOpen {
		return copiedTable{}, false
	}
	described, hasCopy := c.s.cfg.Fallbacks.Copies()[t.name]
	if !hasCopy {
		return copiedTable{}, false
	}
	return copiedTable{table: t, copy: described, health: c.s.health.table(described.Table), server: c.s.health.server(described.Server)}, true
}

// forwardOrUseCopy answers a request through the stock service, or from the copy if the table's server fails. It returns false if the
// request was interrupted, and has got no reply.
func (c *conn) forwardOrUseCopy(t copiedTable, raw []byte) bool {
	if !c.isServerUsable(t) {
		c.answerFromCopy(t)
		return true
	}
	start := time.Now()
	out, err := c.forwardWatched(t, raw)
	if c.isInterrupted(err) {
		return false
	}
	var reply stockReply
	if err == nil {
		reply = parseStockReply(out[len(c.out):]) // The reply has been appended to the output that was pending.
	}
	if err != nil || reply.status == statusRetry {
		t.noteFailure(time.Since(start))
		c.answerFromCopy(t)
		return true
	}

	c.compareWithCopy(t, reply)
	c.relay(t.table, out)
	return true
}

// compareWithCopy shows the server's answer to the FallbackAuditor, if there is one.
func (c *conn) compareWithCopy(t copiedTable, reply stockReply) {
	auditor, isAudited := c.s.cfg.Fallbacks.(FallbackAuditor)
	if isAudited && c.req.op == opLookup && reply.isAnswer() {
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

// answerFromCopy answers the current request without the stock service.
func (c *conn) answerFromCopy(t copiedTable) {
	if c.req.op == opOpen {
		c.replyUnavailable(t.name)
		return
	}
	t.health.lastUsed.Store(c.arrived.Unix())
	answer, err := c.lookUpInCopy(t)
	if err != nil {
		t.health.deferred.Add(1)
		c.warn("no copy", t.name, "the server of table %s fails, and %v", t.name, err)
		c.noteDeferral()
		c.reply(statusRetry, nil, nil)
		return
	}

	t.health.answered.Add(1)
	c.warn("copy", t.name, "the server of table %s fails, so its fallback copy answers", t.name)
	if answer.Found {
		c.reply(statusOK, nil, []byte(answer.Value))
		return
	}
	c.s.health.noteMiss(t.health)
	c.reply(c.missStatus(t.table), nil, nil)
}

// lookUpInCopy returns the copy's answer, or an error if that is not safe to give. "Not found" is safe only if a rule covers this copy.
func (c *conn) lookUpInCopy(t copiedTable) (fallback.Answer, error) {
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
	if rule := c.outageRule(); !answer.Found && (rule == nil || !slices.Contains(rule.Copies, t.copy.Table)) {
		return fallback.Answer{}, errNoCopyRule
	}
	return answer, nil
}

// outageRule returns the rule that applies while copies answer, or nil.
func (c *conn) outageRule() *stale.Rule {
	if rule := c.s.cfg.Fallbacks.Rule(c.svc.Instance); rule != nil {
		return rule.WithCopies
	}
	return nil
}

// checkMissAfterCopies returns an error if the current miss would reject a recipient, and a copy that may lack that recipient has recently
// answered "not found".
func (c *conn) checkMissAfterCopies(t *table) error {
	health := &c.s.health
	since := c.arrived.Add(-missLinger)
	if !health.hasAnyMissedSince(since) {
		return nil
	}
	rule := c.outageRule()
	if rule == nil {
		return nil // Without a rule, lookUpInCopy has never told this instance "not found".
	}
	fallbacks := c.s.cfg.Fallbacks
	state, err := fallbacks.State("")
	if err != nil {
		return fmt.Errorf("a fallback copy has answered, and the tables have become unavailable since: %w", err)
	}
	tables := fallbacks.Copies().Resolving(state)
	miss := stale.Miss{Table: t.name, RaftTable: t.raftName, Key: c.req.key}
	targets := func() stale.Targets { return health.targets.get(rule, tables) }
	for _, name := range rule.RejectsOrBounces(miss, tables, targets) {
		if slices.Contains(rule.Copies, name) && health.table(name).hasMissedSince(since) {
			return fmt.Errorf("the fallback copy %s answers in place of its server; %w", name, stale.ErrUnknownRecipient)
		}
	}
	return nil
}
