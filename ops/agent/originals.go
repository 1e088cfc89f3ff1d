package agent

// This file has the agent's part in originals. When "postraft adopt" replaces an SQL or LDAP table with a raft table and a source, the
// replaced table is called the original. The proxymap server sends the lookups in the raft table to it, if proxy_read_maps approves it and
// the setting no_confirmation does not name the raft table.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/source"
	"postraft/ops/internal/feature/database/dependency"
	"postraft/ops/internal/feature/database/fallbacks"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/task"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

// allTables stands for every table in the setting no_confirmation.
const allTables = "*"

// parseNoConfirmation parses one word of that setting.
func parseNoConfirmation(word string) (string, error) {
	if word == allTables {
		return word, nil
	}
	table := strings.TrimPrefix(dict.TrimProxy(word), dict.RaftType+":")
	return table, dict.CheckTableName(table)
}

// migratedSources returns the sources whose originals Postfix should use, by raft table. A source that the operator has defined is not among them,
// because Postfix may never have been able to use its file.
func (a *fullAgent) migratedSources() map[string]source.Source {
	settings := a.currentSettings()
	sources := map[string]source.Source{}
	for _, t := range settings.sourceTables(a.dbSettings) {
		isFromMigration := slices.ContainsFunc(settings.migratedSources, func(listed sourcesync.Table) bool {
			return listed.Table == t.Table && listed.Setting == t.Setting
		})
		isTurnedOff := slices.Contains(settings.noConfirmation, t.Table) || slices.Contains(settings.noConfirmation, allTables)
		if isFromMigration && t.Source.IsServer() && !isTurnedOff {
			sources[t.Table] = t.Source
		}
	}
	return sources
}

// noConfirmationNotes returns a note if the setting no_confirmation names tables that have no original, which is usually a typing error.
func (a *fullAgent) noConfirmationNotes() []string {
	settings := a.currentSettings()
	var unknown []string
	for _, table := range settings.noConfirmation {
		isMigrated := slices.ContainsFunc(settings.migratedSources, func(listed sourcesync.Table) bool {
			return listed.Table == table && listed.Source.IsServer()
		})
		if table != allTables && !isMigrated {
			unknown = append(unknown, table)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("no_confirmation has no effect for %s, because no such raft table replaces an SQL or LDAP table on this relay; "+
		"for the names, run: postraft source list", strings.Join(unknown, ", "))}
}

// saveOriginals leaves the originals in the run directory, for a front end on standby.
func (a *fullAgent) saveOriginals(originals fallback.Originals) {
	failure := task.Failure{Setting: "run_dir", Effect: "changes on SQL and LDAP servers have no effect while the agent is down"}
	a.warnings.Report(failure, proxy.SaveOriginals(a.settings.runDir, originals))
}

// hasMirror reports whether this host has a mirror of a raft table.
func (a *fullAgent) hasMirror(table string) bool {
	return slices.ContainsFunc(a.currentSettings().mirrors, func(m mirrorSetting) bool { return m.table == table })
}

// watchServerTables keeps the keeper informed of how Postfix uses the SQL and LDAP tables, until ctx ends.
func (a *fullAgent) watchServerTables(ctx context.Context) {
	a.postfix.Watch(ctx, func() {
		usage := fallbacks.Usage{IsKnown: true}
		for _, instance := range a.instancesInUse(ctx) {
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
		a.fallbacks.SetUsage(usage)
	})
}

// originalsOf returns the originals that an instance uses, by raft table.
func (a *fullAgent) originalsOf(instance *mta.Instance) map[string]string {
	originals := map[string]string{}
	for table := range a.fallbacks.Originals() {
		originals[table] = instance.OriginalOf(table)
	}
	return originals
}

// repairNotes returns a note if an instance uses raft tables whose originals it does not approve, as after a migration by version 1.5.
func repairNotes(instance *mta.Instance) []string {
	tables := instance.UnapprovedOriginals()
	if len(tables) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Postfix does not ask the server of %s, so changes in the database take effect only with the next sync; "+
		"run: postraft adopt --apply --repair --config-dir %s", strings.Join(tables, ", "), instance.Config.Dir())}
}
