package sourcesync

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"postraft/ops/api"
)

// A source is defined in postraft.cf, so it vanishes when its only node is replaced, or when a template overwrites that file. Its table
// would then freeze without a warning. The cluster therefore registers each source that has been read once, and reports a registered
// source that no node defines.
//
// Every node repeats the newest registration of each table in its own record, so a registration lasts as long as any node does. It ends
// only by a deliberate step: "source forget", dropping the table, or giving the table a watched file instead. A snapshot file
// carries the registrations to a cluster that is rebuilt from it.

// A registration says that a table has a source. One that has ended is kept with an empty Source, so that a node which was down at the
// time cannot bring the older one back.
type registration struct {
	Generation uint64 `json:"generation"` // grows with each change
	Source     string `json:"source,omitempty"`
}

// compareRegistrations orders registrations by age. Two nodes may have used the same generation, and all must then choose alike.
func compareRegistrations(a, b registration) int {
	return cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Source, b.Source))
}

func (r registration) ended() registration {
	return registration{Generation: r.Generation + 1}
}

// revisedRegistrations returns the registrations that this node posts, by table.
func (c *Coordinator) revisedRegistrations(known *site) map[string]registration {
	revised := maps.Clone(known.registrations)
	for table, shared := range known.sources {
		reader, _ := shared.reader()
		if reader.IsAlive && reader.HasRead && revised[table].Source != reader.Source {
			revised[table] = registration{Generation: revised[table].Generation + 1, Source: reader.Source}
		}
	}
	for table := range c.vanishedSources(known) {
		if len(known.watchers[table]) > 0 || c.isDropped(table) {
			revised[table] = revised[table].ended()
		}
	}
	return revised
}

// isDropped reports whether a table certainly does not exist. Only the leader can tell, because a follower may have yet to receive it.
func (c *Coordinator) isDropped(table string) bool {
	state, err := c.service.Node().State()
	if err != nil || c.node.LeaderID() != c.node.ID() {
		return false
	}
	_, exists := state.Table(table)
	return !exists
}

// vanishedSources returns the registered sources that no node defines, by table.
func (c *Coordinator) vanishedSources(known *site) map[string]string {
	vanished := map[string]string{}
	for table, registered := range known.registrations {
		_, isDefined := known.sources[table]
		if registered.Source != "" && !isDefined && !c.syncer.earlier.leaderReads(table) {
			vanished[table] = registered.Source
		}
	}
	return vanished
}

func (c *Coordinator) vanishedFaults(known *site) []fault {
	vanished := c.vanishedSources(known)
	var faults []fault
	for _, table := range slices.Sorted(maps.Keys(vanished)) {
		faults = append(faults, syncFault(table, vanished[table], vanishedError(table)))
	}
	return faults
}

func vanishedError(table string) *api.Error {
	return api.Errorf(api.Config, "no node defines this source any more").
		Advise("restore its source line in postraft.cf and reload that agent, or run postraft adopt --apply on a relay where that had added it; "+
			"to keep the table without a source, run: postraft source forget %s", table)
}

// Registered implements service.Sources.
func (s *Syncer) Registered() map[string]string {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	known := c.site.Load()
	sources := c.vanishedSources(known)
	for table, shared := range known.sources {
		sources[table] = shared.describe().Source
	}
	return sources
}

// Remember implements service.Sources. Whatever the cluster knows about the table takes precedence, including a source that has ended.
func (s *Syncer) Remember(table, source string) bool {
	c := s.coordinator.Load()
	if _, isDefined := s.SourceOf(table); isDefined || c == nil {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.records.read()
	if _, wasRegistered := known.registrations[table]; wasRegistered || len(known.watchers[table]) > 0 {
		return false
	}
	known.registrations[table] = registration{Generation: 1, Source: source}
	if err := c.postLocked(known); err != nil {
		s.config.Logger.Error("cannot register the source of a restored table", "table", table, "err", err)
		return false
	}
	return true
}

// Forget implements service.Sources.
func (s *Syncer) Forget(table string) error {
	c := s.coordinator.Load()
	if c == nil {
		return noSourceError(table)
	}
	c.update() // A reload may just have removed the source.

	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.records.read()
	if shared, isDefined := known.sources[table]; isDefined {
		return api.Errorf(api.Refused, "the source of table %s is still defined on %s", table, shared.definerNames()).
			Advise("remove its source line there and reload the agent first; if that node is gone permanently, remove it from the cluster")
	}
	if known.registrations[table].Source == "" {
		return noSourceError(table)
	}
	known.registrations[table] = known.registrations[table].ended()
	if err := c.postLocked(known); err != nil {
		return fmt.Errorf("forget the source of table %s: %w", table, err)
	}
	s.config.Logger.Info("source forgotten", "table", table)
	return nil
}
