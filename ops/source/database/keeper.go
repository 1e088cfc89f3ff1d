package database

import (
	"maps"
	"slices"

	"postraft/dict/fallback"
	"postraft/ops/host/task"
	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
	"postraft/proxy"
)

// keeperRelay implements fallbacks.Relay: it describes the SQL and LDAP tables of this mail relay.
type keeperRelay struct {
	*sourcesync.Syncer  // has FallbackSources and IsEmptied
	*dbsettings.Watcher // has RejectedSource

	manager *Manager
}

// MigratedSources returns the queries that fill the raft tables which have an original, by raft table.
func (r keeperRelay) MigratedSources() map[string]source.Source {
	return r.manager.settings.Load().sourcesWithOriginals(r.manager.store)
}

// HasMirror reports whether this host also writes a raft table to a local file.
func (r keeperRelay) HasMirror(raftTable string) bool {
	mirrored := slices.Collect(maps.Values(r.manager.settings.Load().Mirrors))
	return slices.Contains(mirrored, raftTable)
}

// SaveOriginals writes to the run directory, for the front end that answers Postfix while the agent is down.
func (r keeperRelay) SaveOriginals(originals fallback.Originals) {
	failure := task.Failure{Setting: "run_dir", Effect: "changes on SQL and LDAP servers have no effect while the agent is down"}
	r.manager.config.Warnings.Report(failure, proxy.SaveOriginals(r.manager.config.RunDir, originals))
}

// keeperNode implements fallbacks.Node: it gives access to the raft tables.
type keeperNode struct {
	tables.Node
}

// State returns all raft tables, and an error if the named one must not answer now.
func (n keeperNode) State(raftTable string) (fallback.Tables, error) {
	return n.FSM().State(), n.CheckServingStale(raftTable)
}
