package aliases

import (
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/internal/postfix/catalog"
)

// A Checker follows the aliases of one pass. It works in batches, so some problems are reported only by flush.
type Checker struct {
	*pass.Pass
	screen      *screen
	pending     []candidate               // waiting for Flush
	exactTraces int                       // see MaxExactTraces
	suggestions int                       // see maxSuggestions
	seeds       *seeds                    // nil in an audit
	lostDomains map[string]bool           // see CheckDependents
	domains     map[string]*domainEntries // of the added addresses; see CheckHosted
	nearMisses  nearMisses
}

// New returns a Checker for a pass.
func New(p *pass.Pass) *Checker {
	c := &Checker{
		Pass:    p,
		screen:  newScreen(p.Instance, p.TracerAfter, p.After),
		domains: map[string]*domainEntries{},
	}
	if !p.IsAudit() {
		c.seeds = c.newSeeds()
	}
	return c
}

// CheckEntry follows the mail of a written entry, if that is an alias or a new domain.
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

// CheckCovered follows the permanent values of a table that return when temporary ones expire.
func (c *Checker) CheckCovered(table string) {
	uses := c.Uses[table]
	for e := range model.CoveredEntries(table, c.After(table)) {
		if e.IsAlias(uses) && c.Site.CanSee(table, e.Key) {
			c.enqueue(aliasCandidate(e, uses))
		}
	}
}

// CheckRecipients follows the mail that an entry sends to a list of addresses.
func (c *Checker) CheckRecipients(e model.Entry, addresses string) {
	c.enqueue(candidate{Entry: e, kind: recipientList, members: addresses})
	c.checkNearMisses(e, addresses)
}

// CheckArchive follows the copies that always_bcc asks for.
func (c *Checker) CheckArchive() {
	if archive := c.Config.Value(model.AlwaysBCC); archive != "" {
		c.CheckRecipients(model.Entry{Key: model.AlwaysBCC}, archive)
		c.Flush()
	}
}

// CheckRemoval follows up on a deleted entry. Deleting it is no problem in itself.
func (c *Checker) CheckRemoval(e model.Entry, uses model.Uses) {
	c.seedRemoval(e, uses)
	if uses.HasRole(catalog.Transport) {
		// A less specific entry, or a parameter, now chooses the transport.
		e.Origin = model.Unchanged
		c.enqueue(candidate{Entry: e, kind: domainRoute})
	}
}

// SeedAll makes CheckDependents examine every alias.
func (c *Checker) SeedAll() {
	c.seeds.addEverything()
}
