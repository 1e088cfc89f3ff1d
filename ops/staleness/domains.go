package staleness

// Before smtpd(8) rejects a recipient in an unknown domain, it asks whether this relay may have missed that domain. That question is the
// defer lookup, and package stale has the rule that answers it. This file gives the rule its inputs in the running agent: the tables,
// which of them are stale, and which domains are new.

import (
	"postraft/dict/stale"
	"postraft/fsm"
)

// MayHaveMissedDomain reports whether a rejection of a recipient must be temporary. It implements proxy.DomainChecker.
func (g *Guard) MayHaveMissedDomain(instance string, recipient []byte, servers stale.DomainServers) bool {
	plans := g.plans.Load()
	if plans.policy == Reject {
		return false // The operator prefers rejections to deferrals.
	}
	plan := plans.find(instance)
	if plan == nil {
		// The configuration of this Postfix instance is unknown, so any stale table may be one that lists domains.
		return !g.areAllCurrent()
	}
	// A fallback copy stores encoded answers. Resolving decodes them, so that the rule can read it like any other table.
	tables := plans.fallbacks.Resolving(g.currentState())
	return plan.Rule.MayHaveMissedDomain(recipient, tables, domainHistory{guard: g}, servers)
}

// currentState returns the tables as this node has them now.
func (g *Guard) currentState() *fsm.State {
	return g.config.Node.FSM().State()
}

// domainHistory implements stale.DomainHistory.
type domainHistory struct {
	guard *Guard
}

func (h domainHistory) IsStale(raftTable string) bool {
	_, isStale := h.guard.Of(raftTable)
	return isStale
}

func (h domainHistory) IsNew(raftTable string, domain []byte) bool {
	return h.guard.isNewDomain(raftTable, domain)
}
