package database

// This file supplies the fallbacks.Keeper, which knows the raft table that answers while the server of an SQL or LDAP table is down. If
// main.cf has raft:alias in place of mysql:/etc/postfix/alias.cf, the latter is called the original of that raft table.

import (
	"maps"
	"slices"

	"postraft/dict/fallback"
	"postraft/ops/host/task"
	"postraft/ops/source"
	"postraft/ops/tables"
	"postraft/proxy"
)

// keeperRelay implements fallbacks.Relay: it describes the SQL and LDAP tables of this mail relay.
type keeperRelay struct {
	manager *Manager
}

// FallbackSources returns the queries that fill the copies of tables which are still in main.cf, by raft table.
func (r keeperRelay) FallbackSources() map[string]source.Source {
	return r.manager.syncer.FallbackSources()
}

// MigratedSources returns the queries that fill the raft tables which have an original, by raft table.
func (r keeperRelay) MigratedSources() map[string]source.Source {
	return r.manager.settings.Load().sourcesWithOriginals(r.manager.store)
}

// RejectedSource returns the query that is now in Postfix's file, if the agent has not accepted that edit.
func (r keeperRelay) RejectedSource(raftTable string) (edited source.Source, exists bool) {
	return r.manager.watcher.RejectedSource(raftTable)
}

// IsEmptied reports whether the table in the database has lost its rows, as during a restore.
func (r keeperRelay) IsEmptied(raftTable string) bool {
	return r.manager.syncer.IsEmptied(raftTable)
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
