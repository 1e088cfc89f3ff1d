package proxy

// This file keeps a fallback copy from making Postfix reject a recipient.
//
// A fallback copy answers for an SQL or LDAP table whose server is down, so it may lack new recipients. The same holds for a raft table
// that answers for its original. Most misses are harmless, because Postfix rejects a recipient only after several lookups. For example,
// with a new alias:
//
//	virtual_alias_maps     new@example.com   the copy answers "not found", and Postfix searches on
//	virtual_mailbox_maps   @example.com      "not found" would end the search with a rejection, and so becomes RETRY
//
// That last lookup may be in a table without a copy, or reach a server that has just recovered. So for some time after a miss in a copy,
// the misses in all tables are checked against a stale.Rule, which knows the lookups that end a search.

import (
	"fmt"
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/stale"
)

const (
	// maxSearchTime is how long after a miss Postfix may still be searching for the same recipient.
	maxSearchTime = 15 * time.Second

	// targetLifetime is how long a targetCache keeps a result. Aliases hardly change while their server is down.
	targetLifetime = time.Minute

	// anyTable makes Fallbacks.State check only that the node has tables at all.
	anyTable = ""
)

// errMissMayReject replaces a miss in a table of whose uses the rule knows nothing.
var errMissMayReject = fmt.Errorf("it is not known whether this miss in its fallback copy would reject a recipient: %w", dict.ErrRetry)

// outageRule returns the rule that applies to the client's Postfix instance while servers fail, or nil if there is none yet.
func (c *conn) outageRule() *stale.Rule {
	return c.s.cfg.Fallbacks.Rule(c.svc.Instance).InOutage()
}

// checkMissAfterFallback returns an error if a miss would reject a recipient, and a copy that may lack that recipient has
// recently answered "not found".
func (c *conn) checkMissAfterFallback(miss stale.Miss) error {
	searchStart := c.arrived.Add(-maxSearchTime)
	if !c.s.health.lastMiss.isAfter(searchStart) {
		return nil
	}
	rule := c.outageRule()
	if rule == nil {
		return nil // Without a rule, this instance has got errMissMayReject instead of each such miss.
	}
	candidates, err := c.tablesThatCouldAccept(miss, rule)
	if err != nil {
		return err
	}
	for _, raftTable := range candidates {
		if c.s.health.table(raftTable).lastMiss.isAfter(searchStart) {
			return fmt.Errorf("the raft table %s answers in place of its server; %w", raftTable, stale.ErrUnknownRecipient)
		}
	}
	return nil
}

// tablesThatCouldAccept returns nothing if a miss is harmless. If Postfix would reject a recipient after it, the result
// has the raft tables in which a new entry would make that recipient valid.
func (c *conn) tablesThatCouldAccept(miss stale.Miss, rule *stale.Rule) ([]string, error) {
	stored, err := c.s.cfg.Fallbacks.State(anyTable)
	if err != nil {
		return nil, fmt.Errorf("a fallback copy has answered, and the tables have become unavailable since: %w", err)
	}
	// A copy is stored in a compressed form, but the rule must see it as Postfix does.
	decoded := c.s.cfg.Fallbacks.Copies().Resolving(stored)
	targets := func() stale.Targets {
		return c.svc.targets.get(rule, decoded)
	}
	return rule.RejectsOrBounces(miss, decoded, targets), nil
}

// A targetCache keeps the addresses to which the aliases of one Postfix instance point, because finding them means reading whole tables.
type targetCache struct {
	mu      sync.Mutex // guards the fields below
	rule    *stale.Rule
	readAt  time.Time
	targets stale.Targets
}

func (c *targetCache) get(rule *stale.Rule, tables stale.Lister) stale.Targets {
	c.mu.Lock()
	defer c.mu.Unlock()
	if rule != c.rule || time.Since(c.readAt) > targetLifetime {
		c.rule = rule
		c.readAt = time.Now()
		c.targets = rule.Targets(tables)
	}
	return c.targets
}
