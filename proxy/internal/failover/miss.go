package failover

// This file keeps a stand-in from making Postfix reject a recipient.
//
// A stand-in is a raft table that answers for an SQL or LDAP table whose server is down, so it may lack new recipients. Most of its misses
// are harmless, because Postfix rejects a recipient only after several lookups. For example, with a new alias:
//
//	virtual_alias_maps     new@example.com   the stand-in answers "not found", and Postfix continues its search
//	virtual_mailbox_maps   @example.com      "not found" would end the search with a rejection, and so becomes RETRY
//
// That last lookup may be in a table without a stand-in, or reach a server that has just recovered. So for some time after a miss in a
// stand-in, the misses in all tables are checked against a stale.Rule, which knows the lookups that end a search. The rule can ask
// two questions about the servers in return, which original.go answers.

import (
	"context"
	"fmt"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/nonblock"
)

const (
	// maxSearchTime is how long after a miss Postfix may still be searching for the same recipient.
	maxSearchTime = 15 * time.Second

	// anyTable makes Catalog.State check only that the node has tables at all.
	anyTable = ""
)

// CheckMiss returns an error if a lookup that has found nothing, in a table of any type, must get RETRY. With nonblock.NoWait, that error
// is always nonblock.ErrWouldBlock, because asking a server may still show that the miss is harmless.
func (s *Session) CheckMiss(ctx context.Context, lookup Request, mode nonblock.Mode) error {
	miss := s.misses.begin(lookup)
	if mode == nonblock.MayWait && len(s.site.Catalog.Originals()) > 0 {
		miss.IsInOriginal = func(raftTable string, key []byte) bool {
			return s.isInOriginal(ctx, raftTable, key, lookup.Request)
		}
	}
	err := s.misses.check(miss)
	if err == nil {
		return nil
	}
	if mode == nonblock.NoWait {
		return nonblock.ErrWouldBlock
	}
	return err
}

// outageRule returns the rule that applies to a Postfix instance while servers fail, or nil if there is none yet.
func (s *Site) outageRule(instance string) *stale.Rule {
	return s.Catalog.Rule(instance).InOutage()
}

// A missChecker checks the misses of one session, one at a time.
type missChecker struct {
	session     *Session
	searchStart time.Time // the earliest time at which Postfix may have begun the search that has led to the current miss

	// isAnsweredByServerFunc is the method of that name. Creating the method value for each miss would allocate.
	isAnsweredByServerFunc func(raftTable string) bool
}

func (c *missChecker) init(session *Session) {
	c.session = session
	c.isAnsweredByServerFunc = c.isAnsweredByServer
}

// begin makes a lookup the current miss, and describes it.
func (c *missChecker) begin(lookup Request) stale.Miss {
	c.searchStart = lookup.Arrived.Add(-maxSearchTime)
	return stale.Miss{
		Table:              lookup.TableName,
		RaftTable:          lookup.RaftTable,
		Key:                lookup.Key,
		IsAnsweredByServer: c.isAnsweredByServerFunc,
	}
}

// check applies the rule for outages, if a stand-in may have taken part in the current search, and then the caller's own check.
func (c *missChecker) check(miss stale.Miss) error {
	site := c.session.site
	if site.standInMisses.hasAnyMissSince(c.searchStart) {
		if err := c.checkRejection(miss); err != nil {
			return err
		}
	}
	if site.ExtraMissCheck == nil {
		return nil
	}
	return site.ExtraMissCheck(c.session.service.Instance, miss)
}

// checkRejection returns an error if a miss would reject a recipient, and a stand-in that may lack that recipient has just had a miss.
func (c *missChecker) checkRejection(miss stale.Miss) error {
	site := c.session.site
	service := &c.session.service
	decisive, err := site.decisiveTables(service.Instance, miss, func(rule *stale.Rule, stored fallback.Tables) stale.Targets {
		return service.Caches.targets.get(rule, site.Catalog.Copies().Resolving(stored))
	})
	if err != nil {
		return err
	}
	for _, raftTable := range decisive {
		if site.standInMisses.table(raftTable).isAfter(c.searchStart) {
			return fmt.Errorf("the raft table %s answers in place of its server; %w", raftTable, stale.ErrUnknownRecipient)
		}
	}
	return nil
}

// A TargetFinder returns the addresses to which the aliases point in one version of the raft tables. That means reading whole tables, so
// it should cache its result.
type TargetFinder func(rule *stale.Rule, stored fallback.Tables) stale.Targets

// decisiveTables returns the raft tables in which a new entry would save the recipient whom a miss rejects. A harmless miss has none.
func (s *Site) decisiveTables(instance string, miss stale.Miss, findTargets TargetFinder) ([]string, error) {
	rule := s.outageRule(instance)
	if rule == nil {
		return nil, nil // Without a rule, decide has deferred every miss of a stand-in for this instance.
	}
	stored, err := s.Catalog.State(anyTable)
	if err != nil {
		return nil, fmt.Errorf("a fallback copy has answered, and the tables have become unavailable since: %w", err)
	}
	// A fallback copy is stored in a compressed form, but the rule must see it as Postfix does.
	tables := s.Catalog.Copies().Resolving(stored)
	return rule.RejectsOrBounces(miss, tables, func() stale.Targets { return findTargets(rule, stored) }), nil
}
