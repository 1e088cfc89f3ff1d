package sourcesync

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"postraft/ops/api"
	"postraft/ops/source/filestate"
)

// A source is defined in postraft.cf, so it vanishes when its only node is replaced, or when a template overwrites that file. Its table
// would then freeze without a warning. The cluster therefore registers each source that has been read once, and reports a registered
// source that no node defines.
//
// Every node repeats the newest registration of each table in its own record, so a registration lasts as long as any node does. It ends
// only by a deliberate step: "source forget", dropping the table, or giving the table a watched file instead. A snapshot file
// carries the registrations to a cluster that is rebuilt from it.
//
// A watched file is registered too, together with one node that watches it. That node ends the registration when it stops watching. In two
// cases the file counts as a source that has vanished instead:
//
//   - The node is removed from the cluster first.
//   - The file was published, which means that Postfix on that node reads it. After "adopt --leave" there, the file keeps getting new
//     recipients, which the other relays must not reject.

// A registration says that a table has a source or a watched file. One that has ended is kept without either, so that a node which was
// down at the time cannot bring the older one back.
type registration struct {
	Generation uint64 `json:"generation"` // grows with each change
	Source     string `json:"source,omitempty"`

	// These describe a watched file.
	File    string `json:"file,omitempty"`    // its path
	Watcher string `json:"watcher,omitempty"` // a server id

	// WasPublished stays true when the file is no longer published, because "adopt --leave" ends that shortly before it ends the watch.
	WasPublished bool `json:"published,omitempty"`
}

// compareRegistrations orders registrations by age. Two nodes may have used the same generation, and all must then choose alike.
func compareRegistrations(a, b registration) int {
	order := cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Source, b.Source), cmp.Compare(a.Watcher, b.Watcher))
	switch {
	case order != 0 || a.WasPublished == b.WasPublished:
		return order
	case a.WasPublished:
		return 1
	default:
		return -1
	}
}

// withWatchers returns the registration of a table that has no source, and for which at least one node watches a file.
func (r registration) withWatchers(watchers []watcher) registration {
	for _, w := range watchers {
		if w.ID == r.Watcher {
			r.WasPublished = r.WasPublished || w.IsPublished
			return r
		}
	}
	first := watchers[0]
	return registration{Generation: r.Generation + 1, File: first.Path, Watcher: first.ID, WasPublished: first.IsPublished}
}

// withoutWatcher returns the registration of a table whose last node has stopped watching its file.
func (r registration) withoutWatcher() registration {
	if r.WasPublished {
		return registration{Generation: r.Generation + 1, Source: api.WatchedFilePrefix + r.File}
	}
	return r.ended()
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
	for table, watchers := range known.watchers {
		if _, hasSource := known.sources[table]; !hasSource {
			revised[table] = revised[table].withWatchers(watchers)
		}
	}
	for table, registered := range revised {
		hasStoppedWatching := registered.Watcher == c.node.ID() && len(known.watchers[table]) == 0
		if hasStoppedWatching {
			revised[table] = registered.withoutWatcher()
		}
	}
	for table := range c.vanishedSources(known) {
		if c.isDropped(table) {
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
		if isDefined || len(known.watchers[table]) > 0 {
			continue
		}
		if registered.Source != "" {
			vanished[table] = registered.Source
		} else if registered.Watcher != "" && !slices.Contains(known.servers, registered.Watcher) {
			vanished[table] = api.WatchedFilePrefix + registered.File
		}
	}
	return vanished
}

func (c *Coordinator) vanishedFaults(known *site) []fault {
	vanished := c.vanishedSources(known)
	var faults []fault
	for _, table := range slices.Sorted(maps.Keys(vanished)) {
		lost := syncFault(table, vanished[table], vanishedError(table, vanished))
		lost.Origin = api.Origin{Kind: api.OriginLostSources}
		faults = append(faults, lost)
	}
	return faults
}

// vanishedError describes one of the vanished sources, which are given by table. Its command names all vanished files, because a
// migration takes every file out of main.cf that it is not told to watch.
func vanishedError(table string, vanished map[string]string) *api.Error {
	command := "postraft adopt --apply --keep"
	if unwatched := filestate.TablesWithFiles(vanished); len(unwatched) > 0 {
		command = filestate.PublishCommand(unwatched...)
	}
	return api.Errorf(api.Config, "no node defines this source any more").
		Advise("restore the setting in postraft.cf and reload that agent; if adopt had added it, run there: %s; "+
			"only if the source is gone permanently, run: postraft source forget %s", command, table)
}

// Vanished returns the sources and watched files that the cluster has had, and that no node defines any more, by table.
func (s *Syncer) Vanished() map[string]string {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	return c.vanishedSources(c.site.Load())
}

// Registered implements service.Sources.
func (s *Syncer) Registered() map[string]string {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	known := c.site.Load()
	sources := c.vanishedSources(known)
	for table, watchers := range known.watchers {
		sources[table] = api.WatchedFilePrefix + watchers[0].Path
	}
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
	if known.hasRecordOf(table) {
		return false
	}
	known.registrations[table] = registration{Generation: 1, Source: source}
	if err := c.postLocked(known); err != nil {
		s.config.Logger.Error("cannot register the source of a restored table", "table", table, "err", err)
		return false
	}
	return true
}

// WouldRemember implements service.Sources.
func (s *Syncer) WouldRemember(table, _ string) bool {
	c := s.coordinator.Load()
	if _, isDefined := s.SourceOf(table); isDefined || c == nil {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.records.read().hasRecordOf(table)
}

// hasRecordOf reports whether a table has or has had a source, or is imported from a watched file.
func (s *site) hasRecordOf(table string) bool {
	_, wasRegistered := s.registrations[table]
	return wasRegistered || len(s.watchers[table]) > 0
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
	if _, hasVanished := c.vanishedSources(known)[table]; !hasVanished {
		return noSourceError(table)
	}
	known.registrations[table] = known.registrations[table].ended()
	if err := c.postLocked(known); err != nil {
		return fmt.Errorf("forget the source of table %s: %w", table, err)
	}
	s.config.Logger.Info("source forgotten", "table", table)
	return nil
}
