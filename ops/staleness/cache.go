package staleness

import (
	"slices"
	"sync"

	"postraft/fsm"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// An instanceCache keeps a value for each Postfix instance that is expensive to compute from its configuration and its tables of
// recipients. The value is computed only when it is needed, so a healthy relay pays nothing for a change of those tables. The zero value is
// empty, and it is safe for concurrent use.
type instanceCache[V any] struct {
	mu    sync.Mutex // guards byDir, and is held during a computation
	byDir map[string]cached[V]
}

// A cached is a value with what it was computed from.
type cached[V any] struct {
	config   *conf.Config
	plan     *stalerule.Plan
	versions []uint64 // of the tables in Plan.RecipientTables
	value    V
}

func (c *instanceCache[V]) get(setup mta.Setup, plan *stalerule.Plan, state *fsm.State, compute func() V) V {
	versions := make([]uint64, len(plan.RecipientTables))
	for i, name := range plan.RecipientTables {
		if table, exists := state.Table(name); exists {
			versions[i] = table.Version
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.byDir[setup.Config.Dir()]
	if known.config == setup.Config && known.plan == plan && slices.Equal(known.versions, versions) {
		return known.value
	}
	if c.byDir == nil {
		c.byDir = map[string]cached[V]{}
	}
	value := compute()
	c.byDir[setup.Config.Dir()] = cached[V]{config: setup.Config, plan: plan, versions: versions, value: value}
	return value
}
