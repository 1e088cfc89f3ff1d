package database

// This file supplies the fallbacks.Keeper, which knows the raft table that answers while the server of an SQL or LDAP table is down. If
// main.cf has raft:alias in place of mysql:/etc/postfix/alias.cf, the latter is called the original of that raft table.

import (
	"context"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/fsm/standby"
	"postraft/ops/internal/feature/database/dependency"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/task"
	"postraft/ops/tables"
	"postraft/proxy"
)

// keeperRelay implements fallbacks.Relay.
type keeperRelay struct {
	manager *Manager
}

func (r keeperRelay) FallbackSources() map[string]source.Source {
	return r.manager.syncer.FallbackSources()
}

func (r keeperRelay) MigratedSources() map[string]source.Source {
	return r.manager.settings.Load().withOriginals(r.manager.store)
}

func (r keeperRelay) RejectedSource(raftTable string) (edited source.Source, exists bool) {
	return r.manager.watcher.RejectedSource(raftTable)
}

func (r keeperRelay) IsEmptied(raftTable string) bool {
	return r.manager.syncer.IsEmptied(raftTable)
}

func (r keeperRelay) HasMirror(raftTable string) bool {
	for _, mirrored := range r.manager.settings.Load().Mirrors {
		if mirrored == raftTable {
			return true
		}
	}
	return false
}

// SaveOriginals writes to the run directory, for the front end that answers Postfix while the agent is down.
func (r keeperRelay) SaveOriginals(originals fallback.Originals) {
	failure := task.Failure{Setting: "run_dir", Effect: "changes on SQL and LDAP servers have no effect while the agent is down"}
	r.manager.config.Warnings.Report(failure, proxy.SaveOriginals(r.manager.config.RunDir, originals))
}

// keeperNode implements fallbacks.Node.
type keeperNode struct {
	node tables.Node
}

func (n keeperNode) FSM() *fsm.FSM {
	return n.node.FSM()
}

func (n keeperNode) State(raftTable string) (fallback.Tables, error) {
	return n.node.FSM().State(), n.node.CheckServingStale(raftTable)
}

// watchServerTables keeps the keeper informed of how Postfix uses the SQL and LDAP tables, until ctx ends.
func (m *Manager) watchServerTables(ctx context.Context) {
	m.config.Postfix.Watch(ctx, func() {
		usage := fallbacks.Usage{IsKnown: true}
		for _, instance := range m.instancesInUse(ctx) {
			usage.Instances++
			for _, use := range instance.Uses() {
				if catalog.Named(use.Parameter).Role == catalog.Domains {
					usage.DomainTables = append(usage.DomainTables, dict.TrimProxy(use.Table))
				}
			}
			usage.Unapproved = append(usage.Unapproved, instance.UnapprovedOriginals()...)
			usage.OpenedDirectly = append(usage.OpenedDirectly, dependency.OpenedDirectly(instance.Setup)...)
			instance.Close()
		}
		m.keeper.SetUsage(usage)
	})
}

// savedDeletedDomains returns the recently deleted domains that the previous run has left in the standby copy. An unreadable copy has none,
// and needs no report, because this run replaces it.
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
