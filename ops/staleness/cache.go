package staleness

// Some values are expensive to compute from the configuration of a Postfix instance and its tables of recipients, such as the list of all
// addresses to which aliases lead. This file caches one such value for each instance.
//
// A value is computed only when it is needed, so a change of the tables costs nothing until then.

import (
	"slices"
	"sync"

	"postraft/fsm"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// An instanceCache keeps a value for each Postfix instance. The zero value is empty, and it is safe for concurrent use.
type instanceCache[V any] struct {
	mu    sync.Mutex           // guards byDir, and is held during a computation
	byDir map[string]cached[V] // by the configuration directory of the instance
}

// A cached is a value with what it was computed from.
type cached[V any] struct {
	config   *conf.Config
	plan     *stalerule.Plan
	versions []uint64 // of the tables in Plan.RecipientTables
	value    V
}

// get returns the value for an instance. It calls compute if the configuration, the plan or a table of recipients has changed since the
// last call. The first two are immutable, so comparing their pointers is enough.
func (c *instanceCache[V]) get(setup mta.Setup, plan *stalerule.Plan, state *fsm.State, compute func() V) V {
	dir := setup.Config.Dir()
	versions := tableVersions(state, plan.RecipientTables)

	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.byDir[dir]
	if known.config == setup.Config && known.plan == plan && slices.Equal(known.versions, versions) {
		return known.value
	}
	if c.byDir == nil {
		c.byDir = map[string]cached[V]{}
	}
	value := compute()
	c.byDir[dir] = cached[V]{config: setup.Config, plan: plan, versions: versions, value: value}
	return value
}

// tableVersions returns the version of each table, or 0 for one that does not exist.
func tableVersions(state *fsm.State, names []string) []uint64 {
	versions := make([]uint64, len(names))
	for i, name := range names {
		if table, exists := state.Table(name); exists {
			versions[i] = table.Version
		}
	}
	return versions
}
