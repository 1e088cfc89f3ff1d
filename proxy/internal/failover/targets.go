package failover

// While a database is down, mail to an unknown address may have to be deferred if an alias points to that address. Finding all the targets
// of aliases means reading whole tables, which is too slow for each lookup. So this file caches the result.

import (
	"sync"
	"time"

	"postraft/dict/stale"
)

// targetLifetime is how long a targetCache keeps a result. Aliases hardly change while their server is down.
const targetLifetime = time.Minute

// A targetCache keeps the addresses to which the aliases of one Postfix instance point. Its zero value is empty.
type targetCache struct {
	mu      sync.Mutex // guards the fields below
	rule    *stale.Rule
	readAt  time.Time
	targets stale.Targets
}

// get returns the targets of the alias tables that rule lists. It reads the tables again if the rule has changed or the result has expired.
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
