package fallbacks

// This file caches the stale.Targets: the addresses that Postfix looks up in the aliases on behalf of mail to existing recipients, such as
// the members of a list. A prediction of what becomes of a message during the outage of a database needs them.
//
// Invariant: the cached targets are returned only for the very inputs from which they were computed, so they are never outdated.

import (
	"sync"

	"postraft/dict/fallback"
	"postraft/dict/stale"
)

// targetInputs is everything that the stale.Targets of an outage depend on. Each field points to an immutable value.
type targetInputs struct {
	rule     *stale.Rule
	state    fallback.Tables
	snapshot *snapshot
}

// A targetCache keeps the latest stale.Targets. Finding them means reading whole tables, and a rehearsal needs them for many messages in a
// row. The zero value is empty, and it is safe for concurrent use.
type targetCache struct {
	mu      sync.Mutex // guards the fields below
	inputs  targetInputs
	targets stale.Targets
}

func (c *targetCache) get(inputs targetInputs) stale.Targets {
	c.mu.Lock()
	defer c.mu.Unlock()
	if inputs != c.inputs {
		c.inputs = inputs
		c.targets = inputs.rule.Targets(inputs.snapshot.copies.Resolving(inputs.state))
	}
	return c.targets
}

// clear empties the cache, which would otherwise keep an old version of all tables in memory.
func (c *targetCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inputs = targetInputs{}
	c.targets = stale.Targets{}
}
