package aliases

// This file is the interface of the package. The caller passes each entry to CheckEntry or CheckRemoval. Those only queue the entry, so
// the caller must call Flush afterwards. A review then calls CheckDependents, which finds the unchanged aliases that the change breaks.

import (
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/nearmiss"
)

// A Checker follows the aliases of one pass.
type Checker struct {
	*pass.Pass
	screen       *screen     // spares most aliases a trace
	pending      []candidate // the entries that wait for Flush
	pendingBytes int         // the length of their members
	exactTraces  int         // how much of MaxExactTraces has been used
	suggestions  int         // how much of maxSuggestions has been used

	nearMisses      *nearmiss.Search
	nearMissRemarks int // how much of maxNearMisses has been used

	domains map[string]*domainEntries // the added addresses by domain, for CheckHosted

	// Only a review has these, because an audit examines every alias anyway.
	seeds       *seeds          // the addresses and domains whose mail the change may have broken
	lostDomains map[string]bool // the domains that are already reported as broken
}

// New returns a Checker for a pass.
func New(p *pass.Pass) *Checker {
	c := &Checker{
		Pass:       p,
		screen:     newScreen(p.Instance, p.TracerAfter, p.After),
		nearMisses: newNearMissSearch(p),
		domains:    map[string]*domainEntries{},
	}
	if !p.IsAudit() {
		c.screen.sparesDatabases = true
		c.seeds = c.newSeeds()
	}
	return c
}

// CheckEntry queues a written entry for a trace, if it is an alias or a new domain.
func (c *Checker) CheckEntry(e model.Entry, uses model.Uses) {
	if e.Origin == model.Added && !e.IsRule() {
		c.noteDomain(e, uses)
	}
	switch {
	case e.IsAlias(uses):
		c.enqueue(aliasCandidate(e, uses))
		c.checkNearMisses(e, e.Value)
	case e.IsNewDomain(uses):
		c.enqueue(candidate{Entry: e, kind: newDomain})
	}
}

// CheckCovered queues the aliases of a table that a temporary value hides, and that will be in effect again when that expires.
func (c *Checker) CheckCovered(table string) {
	uses := c.Uses[table]
	for e := range model.CoveredEntries(table, c.After(table)) {
		if e.IsAlias(uses) && c.Site.CanSee(table, e.Key) {
			c.enqueue(aliasCandidate(e, uses))
		}
	}
}

// CheckRecipients queues a list of addresses to which an entry sends mail.
func (c *Checker) CheckRecipients(e model.Entry, addresses string) {
	c.enqueue(candidate{Entry: e, kind: recipientList, members: addresses})
	c.checkNearMisses(e, addresses)
}

// CheckArchive traces the address in always_bcc, which gets a copy of every message.
func (c *Checker) CheckArchive() {
	if archive := c.Config.Value(model.AlwaysBCC); archive != "" {
		c.CheckRecipients(model.Entry{Key: model.AlwaysBCC}, archive)
		c.Flush()
	}
}

// CheckRemoval notes what may have depended on a deleted entry. It is only for a review.
func (c *Checker) CheckRemoval(e model.Entry, uses model.Uses) {
	c.seedRemoval(e, uses)
	if uses.HasRole(catalog.Transport) {
		// A less specific entry, or a parameter, now chooses the transport.
		e.Origin = model.Unchanged
		c.enqueue(candidate{Entry: e, kind: domainRoute})
	}
}

// SeedAll makes CheckDependents examine every alias. It is only for a review.
func (c *Checker) SeedAll() {
	c.seeds.addEverything()
}
