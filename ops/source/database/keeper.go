package database

import (
	"context"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/fsm/standby"
	"postraft/ops/host/task"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/source"
	"postraft/ops/source/dbsettings"
	"postraft/ops/source/fallbacks"
	"postraft/ops/source/internal/dependency"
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

type keeperNode struct {
	tables.Node
}

// State returns all raft tables, and an error if the named one must not answer now.
func (n keeperNode) State(raftTable string) (fallback.Tables, error) {
	return n.FSM().State(), n.CheckServingStale(raftTable)
}

// savedDeletedDomains returns the recently deleted domains that the previous run has left in the standby copy, so that a restart does not
// end their deferral. An unreadable copy has none, and needs no report, because this run replaces it.
func savedDeletedDomains(config Config) fallback.DeletedDomains {
	if len(config.Settings.Sources) == 0 {
		return nil // A relay without a database need not read the file.
	}
	file, err := standby.Open(config.DataDir)
	if err != nil {
		return nil
	}
	defer file.Close()
	settings, err := file.Settings()
	if err != nil {
		return nil
	}
	return settings.DeletedDomains
}

// watchUsage passes the usage to the keeper of the fallback copies whenever Postfix's configuration changes, until ctx ends.
//
// The safeguards for an outage depend on how the instances of this host use their SQL and LDAP tables. For example, a recently deleted key
// is deferred if its table is in relay_domains, but not if it is in transport_maps.
func (m *Manager) watchUsage(ctx context.Context) {
	m.config.Postfix.Watch(ctx, func() {
		usage := fallbacks.Usage{IsKnown: true}
		for _, instance := range m.instancesInUse(ctx) {
			m.addUsage(&usage, instance)
			instance.Close()
		}
		m.keeper.SetUsage(usage)
	})
}

func (m *Manager) addUsage(usage *fallbacks.Usage, instance *mta.Instance) {
	usage.Instances++
	for _, use := range instance.Uses() {
		if catalog.Named(use.Parameter).Role == catalog.Domains {
			usage.DomainTables = append(usage.DomainTables, dict.TrimProxy(use.Table))
		}
	}
	// The agent may not forward lookups to a table that proxy_read_maps lacks, and never sees those that a daemon makes directly.
	usage.Unapproved = append(usage.Unapproved, instance.UnapprovedOriginals()...)
	usage.OpenedDirectly = append(usage.OpenedDirectly, dependency.OpenedDirectly(instance.Config, m.listerOf(instance))...)
}
