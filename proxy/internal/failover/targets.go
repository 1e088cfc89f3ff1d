package failover

import (
	"sync"
	"time"

	"postraft/dict/stale"
)

// targetLifetime is how long a targetCache keeps a result. Aliases hardly change while their server is down.
const targetLifetime = time.Minute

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
